// `--init` and `--dry-run` end a deployment before it uploads anything. Both work without a cluster.

import { join } from 'node:path'
import { printable, printableLine, WaiterError } from '@waiter/base'
import { APP_FILE, renderAppFile } from '@waiter/buildpack'
import type { CommandContext } from '../context.ts'
import { EXIT } from '../errors.ts'
import type { Io } from '../io.ts'
import { computeChanges, renderChange } from '../output/changes.ts'
import { saveFile } from '../output/save-file.ts'
import { renderTable } from '../output/table.ts'
import { isUnknownCall } from '../status/status-api.ts'
import { progressOf } from '../status/wait.ts'
import { planBuild } from './build/build-version.ts'
import { compose, type FolderDeployment, type FolderSource } from './deployment.ts'
import { Hints } from './hints.ts'
import { findWrittenFiles, keepsWrittenFiles } from './keep/keep-written.ts'
import { planDeployment, requireBuildable } from './plan/plan-deployment.ts'
import { adviseOnData } from './read/advice.ts'
import type { Report } from './report.ts'
import { openTarget } from './target.ts'
import { checkTrial } from './write/write-trial.ts'
import { isShown } from './write/write-version.ts'

/** Stands for the result of the build, which a dry run does not make. */
const ANY_BUILD = { version: 'dry-run', reference: `sha256:${'f'.repeat(64)}` }

/** Writes the plan to `waiter-app.yaml`. */
export function writeAppFile(io: Io, source: FolderSource, report: Report): number {
  const { token, path, project, plan } = source
  tellNotes(io, source)
  const advice = adviseOnData(project, plan)
  if (advice) io.err(`${token}: ${advice}`)
  const file = join(path, APP_FILE)
  // A server's level depends on whether the token gets `auto-tune`, which only the deployment can tell.
  const { 'concurrency-level': _level, ...defaults } = plan.defaults
  const settings = { token, ...(plan.build !== undefined && { build: plan.build }), ...plan.start, ...defaults }
  saveFile(join(project.directory, APP_FILE), renderAppFile(settings), file, true)
  report['file'] = file
  io.out(printable(`Wrote ${file}.`))
  return EXIT.ok
}

/**
 * Lists the files to upload on stdout. If the cluster answers, stderr gets the token's keys with their origins.
 *
 * @throws WaiterError if the deployment would be refused
 */
export async function showDryRun(
  context: CommandContext,
  source: FolderSource,
  report: Report,
  tag?: string,
): Promise<number> {
  const { io } = context
  const { token, project, plan, fileKeys, flagKeys } = source
  const hints = tellNotes(io, source)
  requireBuildable(project, fileKeys, flagKeys)
  const files = [...project.chosen.files].sort()
  report['files'] = files
  for (const path of files) io.out(printableLine(path))
  const target = await openTarget(context, token).catch(error => {
    if (!(error instanceof WaiterError)) throw error
    const advice = adviseOnData(project, plan)
    if (advice) hints.tell(advice)
    io.err(`${token}: The cluster was not asked, and may still refuse this deployment: ${error.message}`)
    return undefined
  })
  if (target === undefined) return EXIT.ok
  const planned = (await planDeployment({ ...target, ...source, hints, report })) as FolderDeployment
  const { body, origins } = compose(await checkDeployment(planned, tag), planned.stored)
  report['origins'] = origins
  const rows = computeChanges({}, body)
    .filter(isShown)
    .map(change => [origins[change.path.join('.')] ?? origins[change.path[0]!] ?? '', renderChange(change).slice(2)])
  io.err(`${token}: The token would get these keys, and those that its build adds:`)
  io.err(renderTable(['FROM', 'KEY'], rows).replaceAll(/^/gm, '  '))
  return EXIT.ok
}

/** Makes the checks of all later steps, as for changed code. Returns the deployment with the paths that it would keep. */
async function checkDeployment(planned: FolderDeployment, tag: string | undefined): Promise<FolderDeployment> {
  const { api, token, stored } = planned
  if (tag !== undefined) await checkTrial(planned, tag)
  const { recipe, mem } = await planBuild(planned)
  const composeBuilt = (one: FolderDeployment) => compose({ ...one, built: ANY_BUILD }, stored).body
  const body = composeBuilt(planned)
  const mayKeep = tag === undefined && keepsWrittenFiles(planned, body)
  const found = mayKeep ? await findWrittenFiles(planned, body, planned) : undefined
  const kept = { ...planned, kept: found?.kept }
  const asked = { description: composeBuilt(kept), 'build-mem': recipe && mem, trial: tag !== undefined }
  const path = `/token-check?${new URLSearchParams({ token })}`
  await api.call({ method: 'POST', path, body: JSON.stringify(asked) }).catch(error => {
    if (!isUnknownCall(error)) throw error
    planned.tell('This release of Waiter checks the token only when it is written.')
  })
  return kept
}

/** A preview prints all hints, also those that the token knows. */
function tellNotes(io: Io, { token, plan }: FolderSource): Hints {
  const hints = new Hints(progressOf(io, token))
  for (const note of plan.notes) hints.tell(note)
  return hints
}
