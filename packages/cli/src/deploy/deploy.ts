import { join } from 'node:path'
import { WaiterError } from '@waiter/base'
import { checkTokenName, createServicesConfig } from '@waiter/services'
import { chooseTarget } from '../commands/find.ts'
import { type CommandContext, type FormatOptions, formatOf, print } from '../context.ts'
import { explainName } from '../documents/explain-name.ts'
import type { JsonObject } from '../documents/json-document.ts'
import { cliError, EXIT, exitCodeOf } from '../errors.ts'
import type { Io } from '../io.ts'
import { printable, printableLine } from '../output/printable.ts'
import { saveFile } from '../output/save-file.ts'
import { type Outcome, progressOf } from '../status/wait.ts'
import { APP_FILE, renderAppFile } from './app-file.ts'
import { awaitCertificates } from './await-certificates.ts'
import { type Plan, planDeployment } from './plan.ts'
import { makeRelease, type Target, writeRelease } from './publish.ts'
import { type ReadProject, readProject } from './read-project.ts'
import { rollOut } from './roll-out.ts'
import { quoteWord } from './shell.ts'
import { listUrls } from './token-body.ts'
import { deriveTokenName } from './token-name.ts'

export interface DeployOptions extends FormatOptions {
  readonly name?: string
  readonly init?: boolean
  readonly dryRun?: boolean
  readonly waitTimeout?: number
  readonly watchSecs?: number
}

/** The output of `--json`. Each step adds its fields, so that a failure reports how far the command came. */
type Report = Record<string, unknown>

/** The exit code of a shell command that SIGINT has ended. */
const INTERRUPTED = 130
const ENV_FILES_SHOWN_MAX = 5

/** `waiter deploy`: turns a folder into a running service. Progress goes to stderr, and the URL to stdout. */
export async function deploy(context: CommandContext, folder: string, options: DeployOptions): Promise<number> {
  const format = formatOf(options)
  if (format === 'text') return await run(context, folder, options, {})
  const { io } = context
  const report: Report = {}
  const exitCode = await run({ ...context, io: { ...io, out: () => undefined } }, folder, options, report).catch(
    error => {
      if (!(error instanceof WaiterError)) throw error
      io.err(`waiter: ${error.message}`)
      report['error'] = { code: error.code, message: error.message }
      return exitCodeOf(error)
    },
  )
  await print(io, report, format)
  return exitCode
}

async function run(context: CommandContext, folder: string, options: DeployOptions, report: Report): Promise<number> {
  const { io } = context
  const project = await readProject(io.workingDirectory, folder)
  const token = chooseName(project, options.name)
  if (options.init === true && project.appFileName !== undefined)
    throw cliError(
      'notDone',
      `There is already a file ${join(folder, project.appFileName)}. Edit it, or delete it first.`,
    )
  const plan = planDeployment(project)
  Object.assign(report, { token, source: plan.source, build: plan.build ?? null, ...plan.start })
  io.err(describePlan(token, folder, project, plan))
  if (options.init === true) {
    const file = join(folder, APP_FILE)
    const settings = { token, ...(plan.build !== undefined && { build: plan.build }), ...plan.start, ...plan.defaults }
    saveFile(join(project.directory, APP_FILE), renderAppFile(settings), file, true)
    report['file'] = file
    io.out(printable(`Wrote ${file}.`))
    return EXIT.ok
  }
  if (options.dryRun === true) {
    const files = [...project.chosen.files].sort()
    report['files'] = files
    for (const path of files) io.out(printableLine(path))
    return EXIT.ok
  }
  const { api, stored } = await chooseTarget(context, token)
  const target = { io, api, token, user: await api.whoAmI(), project, plan, tell: progressOf(io, token) }
  report['cluster'] = api.cluster.name
  const release = await explainingEnd(io, `The token ${token} is unchanged.`, () => makeRelease(target, stored))
  Object.assign(report, release)
  return await explainingEnd(io, `The deployment may go on. To see its state: waiter status ${token}`, () =>
    serve(target, release.release, options, report),
  )
}

async function serve(target: Target, release: string, options: DeployOptions, report: Report): Promise<number> {
  const { io, api, token, tell } = target
  const { result, etag, body, clusterUrl } = await writeRelease(target, release)
  Object.assign(report, { result, version: body['version'] })
  const written = { api, token, etag, body, isFirst: result === 'created', isUnchanged: result === 'unchanged' }
  const outcome = await rollOut(io, { ...options, ...written }, tell)
  report['deployment'] = outcome
  if (outcome.state !== 'serving') {
    for (const hint of listHints(target.plan, body, outcome)) io.err(hint)
    return EXIT.failed
  }
  const certificates = await awaitCertificates(api, token, tell)
  if (certificates.length > 0) report['certificates'] = certificates
  const secureUrls = certificates.flatMap(({ url }) => url ?? [])
  const [url = '', ...others] = new Set([...secureUrls, ...listUrls(token, body, api.cluster.url, clusterUrl)])
  report['url'] = url
  if (others.length > 0) tell(`It also answers at ${others.join(', ')}`)
  if (URL.parse(url)?.hostname.includes('.') === false)
    tell(`The name ${token} must lead to Waiter in your DNS. To use another name, write hosts: [NAME] in ${APP_FILE}.`)
  io.out(printable(url))
  return EXIT.ok
}

function chooseName({ file, folderName }: ReadProject, given: string | undefined): string {
  if (given === undefined) return file.token ?? deriveTokenName(folderName)
  const checked = checkTokenName(given, createServicesConfig())
  if (!checked.ok) throw cliError('usage', `--name: ${explainName(checked.error)}`)
  return given
}

function describePlan(
  token: string,
  folder: string,
  { chosen }: ReadProject,
  { source, start, build, notes }: Plan,
): string {
  const envFiles = chosen.envFiles.slice(0, ENV_FILES_SHOWN_MAX).map(path => quoteWord(join(folder, path)))
  return [
    `${token}: Found ${source}.`,
    ...(build === undefined ? [] : [`  build: ${build}`]),
    'cmd' in start ? `  cmd: ${start.cmd}` : `  static: ${start.static}`,
    ...notes.map(note => `${token}: ${note}`),
    ...(envFiles.length === 0
      ? []
      : [
          `${token}: Not uploaded: ${envFiles.join(', ')}. Write public values and those for the build under env in ${APP_FILE}.`,
          `  For secrets: waiter secrets import ${token} < ${envFiles[0]}`,
        ]),
  ].join('\n')
}

/** Returns advice for failures whose cause lies in the folder. */
function listHints(plan: Plan, body: JsonObject, { reason, advice }: Outcome): readonly string[] {
  const text = `${reason} ${advice}`
  if (plan.checksHostName && /answered 400/.test(text))
    return [`Django answers 400 to unknown host names. Add "${body['health-check-host']}" to ALLOWED_HOSTS.`]
  if (/answered 404.* is the default of health-check-url/.test(text))
    return [`An earlier version answered /status, so this one must, too. Or write in ${APP_FILE}: health-check-url: /`]
  if (/not on \$PORT/.test(text))
    return [
      `In Node: listen(process.env.PORT). For a server with an option, add it to cmd in ${APP_FILE}: --port $PORT`,
    ]
  return []
}

/** Runs a step. If the step throws or the user presses Ctrl-C, `state` tells the user what became of the token. */
async function explainingEnd<Result>(io: Io, state: string, step: () => Promise<Result>): Promise<Result> {
  const interrupt = (): void => {
    io.err(`waiter: Interrupted. ${state}`)
    process.exit(INTERRUPTED)
  }
  process.on('SIGINT', interrupt)
  try {
    return await step()
  } catch (error) {
    if (!(error instanceof WaiterError)) throw error
    const { code, status, details } = error
    throw new WaiterError(`${error.message}\n${state}`, { code, status, details, cause: error })
  } finally {
    process.off('SIGINT', interrupt)
  }
}
