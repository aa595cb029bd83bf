import { checkDockerfile, describeDockerfileProblem } from '@waiter/applications'
import { type Plan, refuseReplacement } from '@waiter/buildpack'
import { isMap, type JsonObject } from '@waiter/documents'
import { cliError } from '../../errors.ts'
import { compose, type Deployment, type FolderDeployment, type Unplanned } from '../deployment.ts'
import type { ReadProject } from '../folder/read-project.ts'
import { reportPlan } from '../report.ts'
import { explainUnlisted } from './auto-keep.ts'
import { fitToSupportedNode } from './check-node.ts'
import { leaveOutRefusedCheck, settleReleaseLine } from './fit-to-platform.ts'
import { fitToProduction } from './fit-to-production.ts'
import { fitToPodImages } from './pod-images.ts'

/** Each of these gets the plan that those above it have left, with the draft of the token for that plan. */
const FITS: readonly ((deployment: FolderDeployment) => Plan | Promise<Plan>)[] = [
  deployment => fitToSupportedNode(deployment, Date.now()),
  fitToProduction,
  leaveOutRefusedCheck,
  settleReleaseLine,
  fitToPodImages,
]

/**
 * Fits the plan of a folder to the token and its cluster, and drafts the token. An image needs only the draft.
 *
 * @throws WaiterError if the deployment must not begin
 */
export async function planDeployment(given: Unplanned): Promise<Deployment> {
  const { api, report, commit, stored } = given
  Object.assign(report, { cluster: api.cluster.name }, commit && { commit })
  if (given.kind !== 'folder') return withDraft(given)
  for (const note of given.plan.notes) given.hints.tell(note)
  if (!given.mayReplace) refuseReplacement(given.plan, stored)
  let planned = withDraft(given)
  for (const fit of FITS) planned = withDraft({ ...planned, plan: await fit(planned) })
  reportPlan(report, planned.plan)
  requireBuildable(planned.project, planned.draft)
  const unlisted = explainUnlisted(planned.draft, planned.fileKeys, stored)
  if (unlisted !== undefined) planned.hints.tell(unlisted)
  planned.hints.tellRest()
  return planned
}

function withDraft<Given extends Unplanned>(given: Given): Given & Pick<Deployment, 'draft'> {
  return { ...given, draft: compose(given, given.stored).body }
}

/** Refuses a Dockerfile before the upload. A missing value is left to the cluster, whose profiles may have it. */
export function requireBuildable({ dockerfile }: ReadProject, ...descriptions: readonly JsonObject[]): void {
  if (dockerfile === undefined) return
  const env = descriptions.flatMap(({ env }) => (isMap(env) ? Object.entries(env) : []))
  const variables = Object.fromEntries(env.map(([name, value]) => [name, String(value)]))
  const checked = checkDockerfile(dockerfile.text, variables)
  if (!checked.ok && checked.error.needsValue !== true)
    throw cliError('refused', describeDockerfileProblem(checked.error))
}
