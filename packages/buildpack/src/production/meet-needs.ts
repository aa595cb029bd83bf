// Fits a plan to production: adds the defaults that the application needs, and advises where no default can help.
import { embedReleaseLine } from '@waiter/applications'
import { quoteWord } from '@waiter/base'
import { isMap, type JsonObject, mergeDeep, SECRETS_WAIT, withoutFolderKeys } from '@waiter/documents'
import { GUESSED_AFFINITY, hostEntriesOf, tokenUrls } from '@waiter/services'
import { APP_FILE, adviseSkip } from '../app-file.ts'
import { refusal } from '../errors.ts'
import { type Plan, RELEASE_CMD } from '../plan.ts'
import type { Source } from '../providers/provider.ts'
import { openApplication } from './application.ts'
import { BACKGROUND_NEEDS, type ChosenDefaults, keepWork } from './background-work.ts'
import { adviseKeep } from './data-paths.ts'
import { DJANGO_NEEDS } from './django.ts'
import { FRAMEWORK_NEEDS } from './frameworks.ts'
import { GUNICORN_NEED } from './gunicorn.ts'
import { hashMigrations } from './migrations.ts'
import { type Application, type Deployment, type Edit, type Exposure, type IsSet, isDomain, type Need } from './need.ts'
import { PUMA_NEED } from './puma.ts'
import { mayRun } from './running-code.ts'
import { SESSION_NEEDS } from './sessions.ts'
import { TABLE_NEEDS } from './tables.ts'
import { UPLOAD_DIRECTORIES_NEED } from './upload-directories.ts'
import { WORKING_DIRECTORY_NEED } from './working-directory.ts'
import { WRITTEN_PORT_NEED } from './written-port.ts'

const KEEP_NEED: Need = { advise: (application, { keys }, isSet) => adviseKeep(application, keys, isSet) }
const NEEDS: readonly Need[] = [
  ...DJANGO_NEEDS,
  ...FRAMEWORK_NEEDS,
  GUNICORN_NEED,
  PUMA_NEED,
  WORKING_DIRECTORY_NEED,
  WRITTEN_PORT_NEED,
  UPLOAD_DIRECTORIES_NEED,
  ...SESSION_NEEDS,
  ...BACKGROUND_NEEDS,
  ...TABLE_NEEDS,
  KEEP_NEED,
]
const NEEDED_KEYS = ['always-on', 'keep-warm-secs', 'max-instances']
const SEVERAL = 'Several instances may run under load'
/** Each open stream holds a slot. */
const SESSION_LEVEL = 100

export interface Circumstances {
  readonly token: string
  readonly stored: JsonObject
  /** The keys of the file and of the flags. */
  readonly given: readonly JsonObject[]
  /** The names of the token's secrets. */
  readonly secrets: readonly string[]
  readonly routerUrl: string
  /** The findings that the owner has called wrong. */
  readonly skipChecks?: readonly string[] | undefined
}

export interface MetNeeds {
  readonly plan: Plan
  readonly notes: readonly string[]
  /** The note about files that the application seems to write, and that nothing keeps yet. It is among `notes`. */
  readonly dataNote?: string | undefined
  readonly exposures: readonly Exposure[]
}

/** An application with its deployment, and the entries of the tables that apply to it. */
interface Examined {
  readonly application: Application
  readonly deployment: Deployment
  readonly circumstances: Circumstances
  readonly needs: readonly Need[]
  readonly isSet: IsSet
}

/** @throws WaiterError with the remedies, if a part of the application would certainly not work */
export function meetNeeds(source: Source, plan: Plan, circumstances: Circumstances): MetNeeds {
  if ('static' in plan.start) return { plan, notes: [], exposures: [] }
  const application = openApplication(source, 'cmd' in plan.start ? plan.start.cmd : '', plan.provider)
  const examined = examine(application, circumstances, plan.defaults)
  const { deployment, needs, isSet } = examined
  refuseFaults(examined)
  const edits = needs.flatMap(({ edit }) =>
    edit && 'cmd' in plan.start && !plan.start.cmd.includes(edit.mark) ? edit : [],
  )
  const added = edits.filter(({ mark }) => !isSet(mark.replaceAll(/\W/g, ''))).map(({ name }) => name)
  const common = keepCommonState(needs, deployment.keys, circumstances.stored)
  const sessions = keepSessions(needs, { ...deployment.keys, ...common.defaults }, circumstances.stored)
  const withSessions = { ...deployment.keys, ...common.defaults, ...sessions.defaults }
  const work = keepWork(needs, withSessions, isSingle(withSessions))
  const step = (RELEASE_CMD in plan.start && plan.start[RELEASE_CMD]) || deployment.keys[RELEASE_CMD]
  const unseen = findEndOfGuess(needs, circumstances)
  const { findings, exposures } = findExposures(examined)
  return {
    plan: {
      ...applyEdits(plan, edits, deployment, application),
      ...addFiles(plan, needs, application),
      defaults: mergeDeep({ ...plan.defaults, ...common.defaults, ...work.defaults }, sessions.defaults ?? {}),
      neededKeys: NEEDED_KEYS.filter(key => key in { ...common.defaults, ...work.defaults }),
      migrations: hashMigrations(application, step),
      ...(unseen && { endsGuess: true }),
      ...(Object.keys(findings).length > 0 && { findings }),
    },
    notes: [
      ...(added.length === 0 ? [] : [`For production, cmd also gets: ${added.join('; ')}.`]),
      ...common.notes,
      ...sessions.notes,
      ...work.notes,
      ...(unseen ? [`With ${unseen.name}, affinity now binds every client from its first request.`] : []),
      ...advise(needs, examined),
    ],
    dataNote: advise([KEEP_NEED], examined)[0],
    exposures,
  }
}

/** Returns what a folder without a plan will need besides the lines that Waiter has printed for it. */
export function adviseAhead(source: Source, lines: string, circumstances: Circumstances): readonly string[] {
  const examined = examine(openApplication(source, lines), circumstances, {})
  return [...findExposures(examined).exposures.map(({ text }) => text), ...advise(examined.needs, examined)]
}

function examine(application: Application, circumstances: Circumstances, defaults: JsonObject): Examined {
  const deployment = describeDeployment(circumstances, defaults)
  const { env } = deployment.keys
  const variables = [...circumstances.secrets, ...Object.keys(isMap(env) ? env : {})]
  const isSet: IsSet = name => variables.includes(name)
  return { application, deployment, circumstances, needs: findNeeds(application, isSet, deployment.keys), isSet }
}

function findNeeds(application: Application, isSet: IsSet, keys: JsonObject): readonly Need[] {
  const { packages, paths, cmd, search } = application
  return NEEDS.flatMap(need => {
    const name = need.package === undefined ? '' : packages.find(one => need.package?.test(one))
    const applies =
      name !== undefined &&
      !packages.some(one => need.unlessPackage?.test(one)) &&
      (need.file === undefined || paths.some(path => need.file?.test(path))) &&
      (need.cmd?.test(cmd) ?? true) &&
      (need.code === undefined || search(need.code) !== undefined) &&
      (need.code === undefined || need.work !== 'unasked' || mayRun(application, need.code)) &&
      (need.unlessCode === undefined || search(need.unlessCode) === undefined) &&
      (need.when?.(application, isSet, keys) ?? true)
    return applies ? { name, ...need } : []
  })
}

function describeDeployment({ token, stored, given, routerUrl }: Circumstances, defaults: JsonObject): Deployment {
  const keys = [withoutFolderKeys(stored), ...given].reduce((all, one) => mergeDeep(all, one), defaults)
  const names = [
    ...hostEntriesOf(keys).map(({ name }) => name),
    ...tokenUrls(token, keys, routerUrl).map(url => URL.parse(url)?.hostname ?? ''),
    // The list must not depend on whether the deployment comes from the server itself.
    `${token}.localhost`,
    token,
    String(keys['health-check-host'] ?? ''),
  ].map(name => name.toLowerCase())
  const rank = (name: string): number =>
    name.startsWith('*') ? 3 : name.includes('.') ? Number(name.endsWith('.localhost')) : 2
  // The names become a part of a shell command, and the cluster has not checked them yet.
  const hosts = [...new Set(names)].filter(name => /^(?:\*\.)?[\w.-]+$/.test(name))
  const isHttps = routerUrl.startsWith('https:') && hosts.some(isDomain)
  return { keys, hosts: hosts.toSorted((a, b) => rank(a) - rank(b)), isHttps }
}

function applyEdits(plan: Plan, edits: readonly Edit[], deployment: Deployment, application: Application): Plan {
  if (edits.length === 0) return plan
  const path = /^export PATH="[^"]*"; /.exec(application.cmd)?.[0] ?? ''
  const server = edits.reduce(
    (cmd, { apply }) => apply(cmd, deployment, application),
    application.cmd.slice(path.length),
  )
  const { withoutStep } = plan
  return {
    ...plan,
    start: { ...plan.start, cmd: path + server },
    withoutStep: withoutStep && { ...withoutStep, cmd: path + embedReleaseLine(withoutStep.line, server) },
  }
}

/** A command that has an edit already, as one that the owner has copied from the token, needs its files too. */
function addFiles({ start, files }: Plan, needs: readonly Need[], application: Application): Pick<Plan, 'files'> {
  const added = 'cmd' in start ? needs.flatMap(({ edit }) => (edit?.files ? [edit.files(application)] : [])) : []
  return added.length === 0 ? {} : { files: Object.assign({}, files, ...added) }
}

function isSingle(keys: JsonObject): boolean {
  const hasData = keys['data-directory'] === true || (Array.isArray(keys['keep']) && keys['keep'].length > 0)
  return (keys['single-instance'] ?? hasData) === true || keys['max-instances'] === 1
}

function keepSessions(needs: readonly Need[], keys: JsonObject, stored: JsonObject): ChosenDefaults {
  const { name, sessions } = needs.find(need => need.sessions !== undefined) ?? {}
  if (sessions === undefined || keys['affinity'] !== undefined) return { notes: [] }
  const { affinity, idleSecs } = sessions
  // A key of the token would override what its profile has chosen.
  const mayChoose = keys['profile'] === undefined
  const raisesLevel = needs.some(need => need.sessions?.hasStreams) && stored['concurrency-level'] === undefined
  const level = raisesLevel && { 'concurrency-level': SESSION_LEVEL }
  if (isSingle(keys))
    return {
      notes: [],
      ...(mayChoose && { defaults: { ...level, 'keep-warm-secs': keys['keep-warm-secs'] ?? idleSecs } }),
    }
  // This entry comes with the default, so a token that has it without `affinity` has lost that key on purpose.
  const isRemoved =
    isMap(stored['metadata']) &&
    stored['metadata'][SECRETS_WAIT.name] === SECRETS_WAIT.value &&
    stored['affinity'] === undefined
  if (!mayChoose || isRemoved) {
    const split = `${SEVERAL}, and with ${name} only one of them knows a session. Write affinity: ${affinity} in ${APP_FILE}.`
    return { notes: [split] }
  }
  const isGuess = findUnseenSessions(needs, affinity) === undefined
  const limit = isGuess ? ' It binds a client only once the application has given it a session.' : ''
  const note = `With ${name}, only one instance knows a session, so the token gets affinity: ${affinity}.${limit} After an update, open sessions stay on the old version.`
  const metadata = { [SECRETS_WAIT.name]: SECRETS_WAIT.value, ...(isGuess && { [GUESSED_AFFINITY]: affinity }) }
  return { defaults: { ...level, affinity, 'session-idle-secs': idleSecs, metadata }, notes: [note] }
}

/** Finds sessions whose beginning a router with this `affinity` would not see in a response. */
function findUnseenSessions(needs: readonly Need[], affinity: string): Need | undefined {
  return needs.find(({ sessions }) => sessions && (sessions.beginsUnseen || sessions.affinity !== affinity))
}

/** Finds a framework that an application has gained since the guess, and that needs every client to be bound. */
function findEndOfGuess(needs: readonly Need[], { stored }: Circumstances): Need | undefined {
  const { affinity, metadata } = withoutFolderKeys(stored)
  const isGuess = affinity === 'cookie' && isMap(metadata) && metadata[GUESSED_AFFINITY] === affinity
  return isGuess ? findUnseenSessions(needs, affinity) : undefined
}

/** Limits a token to one instance if its clients must all see the same memory, unless its owner has chosen a number. */
function keepCommonState(needs: readonly Need[], keys: JsonObject, stored: JsonObject): ChosenDefaults {
  // Sessions of a second kind would be split too, because a token has only one `affinity`.
  const affinity = needs.find(({ sessions }) => sessions)?.sessions?.affinity
  const need = needs.find(({ commonState, sessions }) => commonState ?? (sessions && sessions.affinity !== affinity))
  const isChosen =
    keys['max-instances'] !== undefined || keys['single-instance'] === false || Number(keys['min-instances']) > 1
  if (need === undefined || isChosen) return { notes: [] }
  // The limit of an earlier deployment stays beside a later `single-instance`, so that the same folder is the same service.
  if (stored['max-instances'] === 1) return { defaults: { 'max-instances': 1 }, notes: [] }
  if (isSingle(keys)) return { notes: [] }
  const reason = `${need.name} keeps ${need.commonState ?? 'sessions'} in the memory of each instance`
  // A key of the token would override what its profile has chosen.
  if (keys['profile'] !== undefined)
    throw refusal(
      `${reason}. To keep them together, write in ${APP_FILE}:\n  max-instances: 1\nOr write a higher number.`,
    )
  return {
    defaults: { 'max-instances': 1 },
    notes: [
      `${reason}, so the default is max-instances: 1. If they need not be together, write a higher number in ${APP_FILE}.`,
    ],
  }
}

function advise(needs: readonly Need[], examined: Examined): readonly string[] {
  const { application, deployment, circumstances, isSet } = examined
  return needs
    .filter(({ fault }) => fault === undefined || !circumstances.skipChecks?.includes(fault.name))
    .flatMap(need => need.advise?.(application, deployment, isSet) ?? [])
    .map(note => note.replaceAll('<token>', () => quoteWord(circumstances.token)))
}

function refuseFaults(examined: Examined): void {
  const { application, deployment, circumstances, needs, isSet } = examined
  const faults = needs.flatMap(need => {
    const [text] = need.fault === undefined ? [] : advise([need], examined)
    const isFault = text !== undefined && need.fault!.isCertain(application, deployment, isSet)
    return isFault ? { name: need.fault!.name, text } : []
  })
  if (faults.length === 0) return
  const names = new Set([...(circumstances.skipChecks ?? []), ...faults.map(({ name }) => name)])
  const lead = `A part of ${circumstances.token} would not work. Nothing has changed.`
  throw refusal([lead, ...faults.map(({ text }) => text), adviseSkip([...names])].join('\n'))
}

/** `findings` also has those that a variable mends at present, because a later write may remove it. */
function findExposures(examined: Examined): Pick<MetNeeds, 'exposures'> & Required<Pick<Plan, 'findings'>> {
  const { application, deployment, circumstances, needs } = examined
  const { token, secrets, skipChecks = [] } = circumstances
  const { env } = deployment.keys
  // Code such as `process.env.KEY || 'dev'` takes an empty variable for a missing one.
  const isSet = (name: string): boolean => secrets.includes(name) || (isMap(env) && (env[name] ?? '') !== '')
  const keys = needs
    .flatMap(need => need.secrets?.(application) ?? [])
    .map(([name = '', ...others]) => ({
      name,
      variables: [name, ...others],
      text: `The application reads the secret key ${name}, which the token lacks. With a default from the code, visitors could forge logins. Set the key that its data needs, or else a random one:\n  openssl rand -hex 32 | waiter secrets set ${quoteWord(token)} ${name} --create`,
    }))
  const all = [...needs.flatMap(need => need.exposes?.(application, deployment, isSet) ?? []), ...keys].filter(
    ({ name }) => !skipChecks.includes(name),
  )
  return {
    findings: Object.fromEntries(all.map(({ name, variables = [] }) => [name, variables])),
    exposures: all.filter(({ variables = [] }) => !variables.some(isSet)),
  }
}
