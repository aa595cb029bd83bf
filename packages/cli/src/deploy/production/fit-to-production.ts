import { isMap, type JsonObject, mergeDeep } from '../../documents/json-document.ts'
import { ask } from '../../status/status-api.ts'
import { withAutoKeep } from '../auto-keep/new-token.ts'
import { openSource } from '../detect/open-source.ts'
import type { Plan } from '../plan.ts'
import type { FolderTarget } from '../publish.ts'
import type { ReadProject } from '../read-project.ts'
import { openApplication } from './application.ts'
import { adviseKeep, listDatabases, listSurePaths } from './data-paths.ts'
import { adviseAhead, type Circumstances, meetNeeds } from './meet-needs.ts'

/** Adds the defaults for production to a plan, and tells the user what no default can mend. */
export async function fitToProduction(target: FolderTarget & Pick<Circumstances, 'stored'>): Promise<Plan> {
  const { api, token, project, flagKeys, tell } = target
  if ('static' in target.plan.start) return target.plan
  // A new token has no list. Without one, the command only names secrets that may be set already.
  const answer = await ask(api, 'GET /token-secrets', { token }).catch(() => undefined)
  const secrets = (answer?.secrets ?? []).map(({ name }) => name)
  const circumstances = {
    ...target,
    given: [project.file.keys, flagKeys],
    secrets,
    routerUrl: api.cluster.url,
  }
  const { start, provider } = target.plan
  const code = openSource(project)
  const application = openApplication(code, 'cmd' in start ? start.cmd : '', provider)
  const isSetIn = (keys: JsonObject) => (name: string) =>
    secrets.includes(name) || (isMap(keys['env']) && name in keys['env'])
  const keeping = await withAutoKeep(target, keys => listSurePaths(application, keys, isSetIn(keys)))
  const { plan, notes } = meetNeeds(code, keeping, circumstances)
  for (const note of notes) tell(note)
  const keys = [target.stored, project.file.keys, flagKeys].reduce((all, one) => mergeDeep(all, one))
  return { ...plan, databases: listDatabases(application, keys, isSetIn(keys)) }
}

/** Returns the advice that a new token would get, without asking a cluster. @param cmd the planned or advised command */
export function adviseNewToken(token: string, project: ReadProject, cmd: string): readonly string[] {
  const circumstances = { token, stored: {}, given: [project.file.keys], secrets: [], routerUrl: '' }
  return adviseAhead(openSource(project), cmd, circumstances)
}

/** Returns the advice on data for `--init` and `--dry-run`, which do not read the token. */
export function adviseOnData(project: ReadProject, { start, provider }: Plan): string | undefined {
  if ('static' in start) return undefined
  const { keys } = project.file
  const application = openApplication(openSource(project), 'cmd' in start ? start.cmd : '', provider)
  return adviseKeep(application, keys, name => isMap(keys['env']) && name in keys['env'])
}
