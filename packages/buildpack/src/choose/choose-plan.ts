// A plan depends only on the folder. The token's past can stop a deployment, but never changes the plan.
import { WaiterError } from '@waiter/base'
import { isNewToken, type JsonObject } from '@waiter/documents'
import { APP_FILE } from '../app-file.ts'
import { folderError } from '../errors.ts'
import { findOtherLanguage } from '../kinds/kinds.ts'
import { APACHE_LAUNCHER } from '../kinds/php/apache-launcher.ts'
import { checkAccessFiles } from '../kinds/php/php.ts'
import { refuseOpenPip } from '../kinds/python/install.ts'
import { JUPYTER_LAUNCHER } from '../kinds/python/jupyter-launcher.ts'
import { NOTEBOOK_SERVER } from '../kinds/python/notebooks.ts'
import type { Plan, Project } from '../plan.ts'
import type { Source } from '../providers/provider.ts'
import { detectPlan } from './detect-plan.ts'
import { checkFrontEnd } from './front-end.ts'
import { refusePrivateKeys, refuseServerCode } from './server-code.ts'

/** @throws WaiterError that says what to write, if the folder has no plan */
export function choosePlan(project: Project, source: Source): Plan {
  const plan = detectAnyPlan(project, source)
  if ('static' in plan.start) refusePrivateKeys(source, plan.start.static, project.file.skipChecks)
  if ('static' in plan.start && project.file.static === undefined) refuseServerCode(source, plan.start.static)
  if ('cmd' in plan.start) checkAccessFiles(source, plan.start.cmd)
  refuseOpenPip(source, project.file.skipChecks)
  return { ...plan, notes: [...plan.notes, ...checkFrontEnd(project, source, plan)] }
}

/** Only a folder without another plan is searched for a Python application by its imports. */
function detectAnyPlan(project: Project, source: Source): Plan {
  try {
    return detectPlan(project, source)
  } catch (error) {
    const isOther = source.line !== undefined || ['go.mod', 'Cargo.toml'].some(source.has) || findOtherLanguage(source)
    if (isOther || !(error instanceof WaiterError)) throw error
    try {
      return detectPlan(project, { ...source, isWideSearch: true })
    } catch (second) {
      throw second instanceof WaiterError ? error : second
    }
  }
}

/** @throws WaiterError if the plan would expose what the token's present server protects */
export function refuseReplacement(plan: Plan, stored: JsonObject): void {
  if (!isNewToken(stored))
    for (const check of [refuseNotebookServer, keepNotebookServer, keepApache]) check(plan, stored)
}

/** A service whose application has gone from its folder must not turn into a server that runs any code. */
function refuseNotebookServer({ provider, source }: Plan, stored: JsonObject): void {
  if (provider !== NOTEBOOK_SERVER || source === APP_FILE || source === 'Procfile') return
  if (String(stored['cmd']).includes(JUPYTER_LAUNCHER)) return
  throw folderError(
    `This folder would run as ${NOTEBOOK_SERVER}, but the token runs another application. To replace that, run waiter deploy --detect. Or choose another token with --name.`,
  )
}

/** Any other application would show the folder's notebooks without JupyterLab's password. */
function keepNotebookServer({ start, source }: Plan, stored: JsonObject): void {
  if (!String(stored['cmd']).includes(JUPYTER_LAUNCHER)) return
  if ('cmd' in start && start.cmd.includes(JUPYTER_LAUNCHER)) return
  throw folderError(
    [
      `The token runs ${NOTEBOOK_SERVER}, but with ${source} this folder would run as another application, without Jupyter's password.`,
      `To keep ${NOTEBOOK_SERVER}, write in ${APP_FILE}: cmd: exec python ${JUPYTER_LAUNCHER}`,
      'To replace it, run waiter deploy --detect.',
    ].join('\n'),
  )
}

/** A static site would let visitors download the PHP files, and would ignore `.htaccess`. */
function keepApache({ start, source }: Plan, stored: JsonObject): void {
  if (!String(stored['cmd']).includes(APACHE_LAUNCHER) || !('static' in start) || source === APP_FILE) return
  throw folderError(
    [
      `The token runs PHP, but with ${source} this folder would be a static site, whose visitors can download every file.`,
      `To keep PHP, write in ${APP_FILE}: cmd: ${stored['cmd']}`,
      'To replace it, run waiter deploy --detect.',
    ].join('\n'),
  )
}
