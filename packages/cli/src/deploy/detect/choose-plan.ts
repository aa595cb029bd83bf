// The providers plan new tokens. A token that was deployed without them keeps the plan of 0.3.0 until its user asks.
import { isDeepStrictEqual } from 'node:util'
import { err, ok, type Result, WaiterError } from '@waiter/base'
import { findKey, findUnknown, type MemberRelease } from '@waiter/services'
import { APP_FILE } from '../../documents/app-file.ts'
import type { JsonObject } from '../../documents/json-document.ts'
import { cliError } from '../../errors.ts'
import { PLAN_RECORD, type Plan, type Project, planDeployment } from '../plan.ts'
import { isNewToken } from '../token-body.ts'
import { APACHE_LAUNCHER } from './apache-launcher.ts'
import { type Detected, detectPlan } from './detect-plan.ts'
import { JUPYTER_LAUNCHER } from './jupyter-launcher.ts'
import { describeKeptBuild, REVISED_BUILD } from './kept-build.ts'
import type { OpenedSource } from './open-source.ts'
import { findOtherLanguage } from './other-languages.ts'
import { programOf } from './provider.ts'
import { NOTEBOOK_SERVER } from './python-notebooks.ts'

/** The record of a token whose detected build has never worked. Each deployment tries that build again. */
const FELL_BACK = '0.3.0'
const WARNINGS_MAX = 10
const RUNTIME = /^(?:exec\s+)?(php|java|ruby|bundle|dotnet|deno|bun)\s/

export interface Plans {
  readonly detected: Result<Detected, WaiterError>
  /** The plan with the build that an existing token keeps, if a new token gets another. */
  readonly kept: Detected | undefined
  /** The plan of 0.3.0, if it had one. */
  readonly former: Plan | undefined
  /** The program that the settings or the Procfile start. */
  readonly program: string | undefined
  /** That program, if it is a runtime that the hosts must have. */
  readonly runtime: string | undefined
  /** True if the settings use files that only the providers add, as those do that `--init` writes. */
  readonly needsProviders: boolean
  /** What the user must know whichever plan is chosen, and also if there is none. */
  readonly warnings: readonly string[]
}

/** What the cluster knows. Both are empty for a new token, and if the cluster was not asked. */
export interface KnownToken {
  readonly stored: JsonObject
  readonly members: readonly MemberRelease[]
}

export function makePlans(project: Project, source: OpenedSource): Plans {
  const former = attempt(() => planDeployment(project))
  const { cmd, build, keys } = project.file
  const isOnHost = project.dockerfile === undefined && keys['image'] === undefined
  const usual = detectInAnyEncoding(project, source, former.ok)
  const detected = usual.ok || former.ok ? usual : (searchWidely(project, source) ?? usual)
  const kept = detectInAnyEncoding(project, { ...source, keepsBuild: true }, former.ok)
  return {
    detected,
    kept: kept.ok && detected.ok ? describeKeptBuild(kept.value, detected.value.plan) : undefined,
    warnings: [...source.warnings].slice(0, WARNINGS_MAX),
    former: former.ok ? former.value : undefined,
    program: source.line && programOf(source.line),
    runtime: isOnHost ? RUNTIME.exec(source.line ?? '')?.[1] : undefined,
    needsProviders: /\bwaiter_django\b|(?<![\w/])\.waiter\//.test(`${cmd} ${build}`),
  }
}

/** A folder that has a plan without its files in other encodings keeps that plan. Only for other folders are they read. */
function detectInAnyEncoding(project: Project, source: OpenedSource, hasFormer: boolean): Plans['detected'] {
  const strict = attempt(() => detectPlan(project, source))
  if (source.unread.size === 0) return strict
  const folder = { has: source.has, read: source.readLoosely }
  // A command of the Procfile must not be guessed at.
  const loose = source.unread.has('Procfile')
    ? strict
    : attempt(() => detectPlan({ ...project, folder }, { ...source, ...folder }))
  if (!strict.ok && !hasFormer && loose.ok) return loose
  if (!strict.ok || !isDeepStrictEqual(strict, loose))
    for (const reason of source.unread.values()) source.warn(`The plan ignores a file, because Waiter ${reason}.`)
  return strict
}

/** Looks for a Python application in a folder that has no plan, so that a folder with a plan keeps it. */
function searchWidely(project: Project, source: OpenedSource): Plans['detected'] | undefined {
  if (source.line !== undefined || ['go.mod', 'Cargo.toml'].some(source.has) || findOtherLanguage(source))
    return undefined
  const found = attempt(() => detectPlan(project, { ...source, read: source.readLoosely, isWideSearch: true }))
  return found.ok ? found : undefined
}

/** A service whose application has gone from its folder must not turn into a server that runs any code. */
function refuseNotebookServer({ detected, program }: Plans, stored: JsonObject): void {
  if (!detected.ok || detected.value.plan.provider !== NOTEBOOK_SERVER || program !== undefined) return
  if (String(stored['cmd']).includes(JUPYTER_LAUNCHER)) return
  throw cliError(
    'document',
    `This folder would run as ${NOTEBOOK_SERVER}, but the token runs another application. To replace that, run waiter deploy --detect. Or choose another token with --name.`,
  )
}

/** Whether the user would see another plan for an existing token than for a new one. */
export function dependsOnToken({ detected, former }: Plans): boolean {
  const shown = ({ build, start }: Plan): unknown => [build, start]
  return former !== undefined && !(detected.ok && isDeepStrictEqual(shown(detected.value.plan), shown(former)))
}

/** @param isAsked true with `--detect` @throws WaiterError that says what to write, if the folder has no plan for this token */
export function choosePlan(plans: Plans, known: KnownToken, isAsked: boolean): Plan {
  const { stored, members } = known
  const wasRevised = String(stored[PLAN_RECORD]).endsWith(REVISED_BUILD)
  const hasNoBuild = isNewToken(stored) || stored[PLAN_RECORD] === FELL_BACK
  const kept = isAsked || wasRevised || (hasNoBuild && canRecord(members)) ? undefined : plans.kept
  const plan = chooseRules(kept === undefined ? plans : { ...plans, detected: ok(kept) }, known, isAsked)
  if (!isAsked) for (const check of [keepNotebookServer, keepApache]) check(plan, stored)
  const isRevised = wasRevised || (plans.kept !== undefined && kept === undefined)
  if (!isRevised || plan.record === undefined || plan.record === FELL_BACK) return plan
  return { ...plan, record: plan.record + REVISED_BUILD }
}

/** Any other application would show the folder's notebooks without JupyterLab's password. */
function keepNotebookServer({ start, source }: Plan, stored: JsonObject): void {
  if (!String(stored['cmd']).includes(JUPYTER_LAUNCHER)) return
  if ('cmd' in start && start.cmd.includes(JUPYTER_LAUNCHER)) return
  throw cliError(
    'document',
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
  throw cliError(
    'document',
    [
      `The token runs PHP, but with ${source} this folder would be a static site, whose visitors can download every file.`,
      `To keep PHP, write in ${APP_FILE}: cmd: ${stored['cmd']}`,
      'To replace it, run waiter deploy --detect.',
    ].join('\n'),
  )
}

function canRecord(members: readonly MemberRelease[]): boolean {
  return findUnknown([findKey(PLAN_RECORD)!], members).length === 0
}

function chooseRules(plans: Plans, { stored, members }: KnownToken, isAsked: boolean): Plan {
  const { detected, runtime } = plans
  const former = plans.needsProviders && detected.ok ? undefined : plans.former
  if (detected.ok && detected.value.refusal?.stopsFormer) throw cliError('document', detected.value.refusal.text)
  const record = stored[PLAN_RECORD]
  const mayRecord = canRecord(members)
  const isNew = isNewToken(stored)
  if (!isNew && !isAsked) refuseNotebookServer(plans, stored)
  if (former !== undefined && !isAsked && record === undefined && !(isNew && mayRecord))
    return keepFormer(former, plans, mayRecord)
  const mayFallBack = former !== undefined && !isAsked && (record === undefined || record === FELL_BACK)
  if (!detected.ok) {
    // Without a build, nothing would show that the folder is not what 0.3.0 took it for. Its site has a check.
    if (mayFallBack && ('cmd' in former.start || former.build === undefined)) return { ...former, record: FELL_BACK }
    throw detected.error
  }
  const { plan, mayBeWrong, refusal } = detected.value
  if (refusal !== undefined) return doWithout(refusal.text, mayFallBack && record === FELL_BACK && former)
  const isNeeded = mayFallBack && plan.build !== undefined && (mayBeWrong || former.build === undefined)
  return {
    ...plan,
    ...heedObstacle(detected.value, former),
    ...(isNew && plan.build === undefined && runtime && { script: requireProgram(runtime), runtimes: [runtime] }),
    record: mayRecord ? plan.provider : undefined,
    fallback: isNeeded && dependsOnToken(plans) ? describeFallback(former, plans) : undefined,
  }
}

function keepFormer(former: Plan, plans: Plans, mayRecord: boolean): Plan {
  if (!plans.detected.ok || !dependsOnToken(plans)) return former
  const when = mayRecord ? '' : ' when all hosts are upgraded'
  const note = `This is the plan of Waiter 0.3.0. To choose by the project's dependencies, run waiter deploy --detect${when}.`
  return { ...former, notes: [...former.notes, note] }
}

/** A token that already runs without the refused build goes on doing so. */
function doWithout(refusal: string, running: Plan | false): Plan {
  if (running === false) throw cliError('document', refusal)
  return { ...running, record: FELL_BACK, notes: [...running.notes, refusal] }
}

/** A folder for which 0.3.0 had a plan may run without the missing part, so it gets only a note. */
function heedObstacle({ plan, obstacle }: Detected, former: Plan | undefined): Partial<Plan> {
  if (obstacle === undefined) return {}
  if (former === undefined) throw cliError('document', obstacle)
  return { notes: [...plan.notes, obstacle], doubt: obstacle }
}

/** The fallback's build fails if the folder could not have run with 0.3.0 either, so that no token is written. */
function describeFallback(former: Plan, { program }: Plans): Plan {
  return {
    ...former,
    record: FELL_BACK,
    ...(former.build === undefined && program && { script: requireProgram(program) }),
  }
}

function requireProgram(program: string): string {
  return `command -v ${program} || exit 127`
}

function attempt<Value>(make: () => Value): Result<Value, WaiterError> {
  try {
    return ok(make())
  } catch (error) {
    if (error instanceof WaiterError) return err(error)
    throw error
  }
}
