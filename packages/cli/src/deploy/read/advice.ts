import { adviseAhead, adviseKeep, openApplication, type Plan } from '@waiter/buildpack'
import { isMap } from '@waiter/documents'
import { openSource } from '../folder/open-source.ts'
import type { ReadProject } from '../folder/read-project.ts'

/** Returns the advice that a new token would get, without asking a cluster. @param cmd the planned or advised command */
export function adviseNewToken(token: string, project: ReadProject, cmd: string): readonly string[] {
  const { keys, skipChecks } = project.file
  const circumstances = { token, stored: {}, given: [keys], secrets: [], routerUrl: '', skipChecks }
  return adviseAhead(openSource(project), cmd, circumstances)
}

/** Returns the advice on data for `--init` and `--dry-run`, which do not read the token. */
export function adviseOnData(project: ReadProject, { start, provider }: Plan): string | undefined {
  if ('static' in start) return undefined
  const { keys } = project.file
  const application = openApplication(openSource(project), 'cmd' in start ? start.cmd : '', provider)
  return adviseKeep(application, keys, name => isMap(keys['env']) && name in keys['env'])
}
