import {
  APP_FILE,
  type Exposure,
  listDatabases,
  listSurePaths,
  meetNeeds,
  openApplication,
  type Plan,
} from '@waiter/buildpack'
import { isMap, type JsonObject, mergeDeep } from '@waiter/documents'
import { admitsOthers } from '@waiter/services'
import { cliError } from '../../errors.ts'
import { ask, mayPass } from '../../status/status-api.ts'
import { inherit, readClusterSettings } from '../cluster-settings.ts'
import type { FolderDeployment } from '../deployment.ts'
import { openSource } from '../folder/open-source.ts'
import { withAutoKeep } from './auto-keep.ts'
import { withClaim } from './pod-data.ts'

/**
 * Adds the defaults for production to a plan, and tells the user what no default can mend.
 *
 * @throws WaiterError with the remedies, if others could reach an application that is safe only for its owner
 */
export async function fitToProduction(target: FolderDeployment): Promise<Plan> {
  const { api, token, project, fileKeys, flagKeys, hints } = target
  if ('static' in target.plan.start) return target.plan
  let failure: unknown
  const answer = await ask(api, 'GET /token-secrets', { token }).catch(error => {
    // A new token has no list.
    if (mayPass(error)) failure = error
  })
  const secrets = (answer?.secrets ?? []).map(({ name }) => name)
  const circumstances = { ...target, given: [fileKeys, flagKeys], secrets, skipChecks: project.file.skipChecks }
  const { start, provider } = target.plan
  const code = openSource(project)
  const application = openApplication(code, 'cmd' in start ? start.cmd : '', provider)
  const isSetIn = (keys: JsonObject) => (name: string) =>
    secrets.includes(name) || (isMap(keys['env']) && name in keys['env'])
  const findPaths = (keys: JsonObject) => listSurePaths(application, keys, isSetIn(keys))
  const keeping = await withAutoKeep({ ...target, plan: await withClaim(target, findPaths) }, findPaths)
  const { plan, notes, dataNote, exposures } = meetNeeds(code, keeping, circumstances)
  // Nothing looks at the files of a pod, so that note may be the only sign of a loss, and is repeated.
  for (const note of notes)
    if (note === dataNote) target.tell(note)
    else hints.tell(note)
  if (exposures.length > 0 && admitsOthers(inherit(target.draft, await readClusterSettings(api)), target.user)) {
    // The advice must not make the user replace a key that the token has.
    if (failure !== undefined) throw failure
    throw refuseExposures(token, exposures, project.file.skipChecks)
  }
  for (const { text } of exposures) hints.tell(text)
  const keys = [target.stored, fileKeys, flagKeys].reduce((all, one) => mergeDeep(all, one))
  return { ...plan, databases: listDatabases(application, keys, isSetIn(keys)) }
}

function refuseExposures(token: string, exposures: readonly Exposure[], skipped: readonly string[] = []): Error {
  const names = [...skipped, ...exposures.map(({ name }) => name)]
  return cliError(
    'refused',
    [
      `Others than its owner could use ${token}, and it is not safe for that yet. Nothing has changed.`,
      ...exposures.map(({ text }) => text),
      `If a finding is wrong, name it in ${APP_FILE}:\n  skip-checks: [${names.join(', ')}]`,
    ].join('\n'),
  )
}
