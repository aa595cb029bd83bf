import { readRebuiltAt } from '@waiter/applications'
import { shortReleaseId } from '@waiter/releases'
import type { Deployment, FolderDeployment } from '../deployment.ts'
import { nameImageVersion, parseImageName } from '../image-name.ts'
import { STATIC_SERVER } from '../keys/folder.ts'
import type { Built, ImageCode } from '../keys/rule.ts'
import { findPlatformRefusal } from '../target.ts'
import { packArchive, uploadArchive } from './archive.ts'
import { explainFailedBuild } from './explain-failure.ts'
import { nameHiddenFiles } from './hidden-files.ts'
import { checkImage, type MadeRelease, runBuild } from './run-build.ts'

/** With this file in the upload, hosts take a rebuild for a new build. */
const REBUILD_FILE = '.waiter/rebuilt-at'

/** Has the cluster build the folder or pull the image. The token is not changed. */
export async function buildVersion(deployment: Deployment): Promise<Deployment> {
  if (deployment.kind === 'tag') return deployment
  if (deployment.kind === 'image') return { ...deployment, built: await pullImage(deployment) }
  const { report, plan } = deployment
  const hidden = await nameHiddenFiles(deployment)
  if (hidden.length > 0) report['hidden-files'] = hidden
  const made = await makeRelease(deployment).catch(error => {
    throw explainFailedBuild(error, plan)
  })
  Object.assign(report, made)
  const { release: reference, uploaded: isUploaded, port, volumes } = made
  return { ...deployment, built: { version: shortReleaseId(reference), reference, isUploaded, port, volumes } }
}

async function pullImage({ api, token, image: given, draft, tell, report }: Deployment & ImageCode): Promise<Built> {
  const request = { token, image: given, description: draft }
  const { image, port, volumes, runsAsPods } = await checkImage(api, request, { tell, show: tell })
  report['image'] = image
  const { hash, tag = 'latest' } = parseImageName(given)
  // Without a policy, a node of Kubernetes asks the registry again only for the tag `latest`.
  const mayBeStale = runsAsPods && hash === undefined && tag !== 'latest'
  const version = nameImageVersion(parseImageName(image), new Date())
  return { version, reference: image, port, volumes, runsAsPods, mayBeStale }
}

interface PlannedBuild {
  readonly recipe: { readonly dockerfile: string } | { readonly command: string } | undefined
  /** Without a limit, the cluster chooses one. */
  readonly mem: number | undefined
}

/** @throws WaiterError if the token's platform cannot build or run the folder */
export async function planBuild(target: FolderDeployment): Promise<PlannedBuild> {
  const { project, plan, draft } = target
  const command = plan.script ?? plan.build
  const recipe = project.dockerfile
    ? { dockerfile: project.dockerfile.text }
    : command === undefined
      ? undefined
      : { command }
  const refused = await findPlatformRefusal(target, draft, recipe !== undefined)
  if (refused !== undefined) throw refused
  return { recipe, mem: project.file.buildMem ?? (plan.buildMem && Math.max(plan.buildMem, Number(draft['mem']))) }
}

/** Packs, uploads and builds the folder. */
async function makeRelease(target: FolderDeployment): Promise<MadeRelease & { readonly uploaded: boolean }> {
  const { io, api, token, project, plan, tell, draft: description } = target
  const { recipe, mem } = await planBuild(target)
  const rebuiltAt = recipe && readRebuiltAt(description)
  const extraFiles = {
    ...(rebuiltAt && { [REBUILD_FILE]: rebuiltAt }),
    ...plan.files,
    ...('static' in plan.start && { [STATIC_SERVER]: (await import('../static/server-texts.ts')).STATIC_SERVER_TEXT }),
  }
  const { directory, system, chosen } = project
  const archive = await packArchive({ directory, system, paths: chosen.paths, lostModes: chosen.lostModes, extraFiles })
  const uploaded = await uploadArchive(api, token, archive, tell).finally(archive.close)
  if (recipe === undefined) return { release: archive.id, uploaded, built: false }
  const secrets = project.file.buildSecrets?.length ? project.file.buildSecrets : undefined
  const described = { ...description, 'deploy-commit': target.commit, 'deploy-versions': { python: plan.python } }
  const request = { token, source: archive.id, ...recipe, description: described, mem, secrets }
  const made = await runBuild(api, request, { tell, show: line => io.err(`  | ${line}`.trimEnd()) })
  tell(made.built ? 'The build succeeded.' : 'These files are built already. To build them again, add --rebuild.')
  return { ...made, uploaded }
}
