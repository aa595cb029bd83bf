import { setTimeout as wait } from 'node:timers/promises'
import { quoteWord } from '@waiter/base'
import { splitVersionName } from '@waiter/services'
import type { CommandContext } from '../context.ts'
import { cliError, EXIT } from '../errors.ts'
import { type Json, listOf, textOf, type WaiterApi } from '../http/waiter-api.ts'
import type { Io } from '../io.ts'
import { parseLogTime, renderOutputLine } from '../logs/output-line.ts'
import { choosePrimary, chooseService, findDestination, findToken, searchCopies } from '../lookup/find.ts'
import { StepOutput, type TokenVersion } from '../status/step-output.ts'
import { chooseInstance, FAILURES_MAX, type Instance, listInstances, POLL_MS, showFiles } from './instance-files.ts'

export interface LogsOptions {
  readonly instance?: string
  readonly serviceId?: boolean
  readonly file?: readonly string[]
  readonly release?: boolean
  readonly lines?: number
  readonly since?: string
  readonly until?: string
  readonly json?: boolean
  readonly follow?: boolean
}

type LogQuery = Readonly<Record<string, string | undefined>>

const LINES_DEFAULT = 200
/** The most lines that `/logs` returns in one call. */
const LINES_MAX = 10_000
/**
 * How long the server may hold a `/logs` request while it waits for new lines. This must stay below the client's read
 * timeout.
 */
const WAIT_SECS = '5'
const GONE = 'the token or service does not exist any more'

/** `waiter logs`: prints the output of the instances of a token or a service, including instances that have ended. */
export async function showLogs(context: CommandContext, name: string, options: LogsOptions): Promise<number> {
  const { io } = context
  if (options.release === true) return await showStep(context, name, options)
  const filters = readFilters(options)
  const addressed = options.serviceId === true ? undefined : await findAddressed(context, name)
  if (addressed !== undefined && options.file !== undefined)
    throw cliError('usage', '--file takes a token or the id of a service, and not the address of a version')
  const { api, kind } = addressed ?? (await findDestination(context, name, options.serviceId === true))
  const { lines = LINES_DEFAULT, follow = false, file } = options
  const findInstance = async (): Promise<Instance> => {
    const serviceId =
      kind === 'token' ? textOf(chooseService(await api.listServicesOf(name), name) ?? {}, 'service-id') : name
    const instances = kind === 'version' || serviceId === '' ? [] : await listInstances(api, serviceId)
    return chooseInstance(name, instances, options.instance)
  }
  if (file !== undefined) return await showFiles(context, api, await findInstance(), { file, lines, follow })

  const query = { ...(addressed?.version ?? { [kind === 'service' ? 'service-id' : 'token']: name }), ...filters }
  const wantsAll = options.since !== undefined && options.lines === undefined
  const first = await api.readLog({
    ...query,
    ...(wantsAll ? { cursor: 'start' } : { lines: String(Math.min(lines, LINES_MAX)) }),
  })
  if (first === undefined && addressed !== undefined) {
    const { token, version } = addressed.version
    throw cliError('notFound', `${token} has no version ${version}. See: waiter history ${quoteWord(token)}`)
  }
  if (first === undefined) throw cliError('notFound', GONE)
  if (lines > LINES_MAX) io.err(`waiter: showing at most ${LINES_MAX} lines; use --since for more`)
  if (listOf(first, 'lines').length === 0 && lines > 0) {
    const hasTimes = (options.since ?? options.until) !== undefined
    // The search throws an error that lists the instances if there is no such instance.
    if (options.instance !== undefined && !hasTimes) await findInstance()
    io.err(`waiter: there are no logs of ${name}${hasTimes ? ' from that time' : ''}`)
  }
  await printPages(io, readPages(api, query, first, follow), options.json === true)
  return EXIT.ok
}

/** Reads a name that no token has as the address of a version, such as `shop---v1`. */
async function findAddressed(
  context: CommandContext,
  name: string,
): Promise<{ readonly kind: 'version'; readonly api: WaiterApi; readonly version: TokenVersion } | undefined> {
  const address = splitVersionName(name)
  if (address === undefined || (await searchCopies(context, name)).found.length > 0) return undefined
  const { found } = await searchCopies(context, address.base)
  if (found.length === 0) return undefined
  const { api, token } = await choosePrimary(found)
  return { kind: 'version', api, version: { token, version: address.selector } }
}

async function showStep(context: CommandContext, name: string, options: LogsOptions): Promise<number> {
  const { instance, serviceId, file, lines, since, until, json, follow } = options
  if ([instance, serviceId, file, lines, since, until, json, follow].some(value => value !== undefined))
    throw cliError('usage', '--release shows the whole output of a step; leave out the other options')
  const { io } = context
  const addressed = await findAddressed(context, name)
  const { api } = addressed ?? (await findToken(context, name))
  const output = new StepOutput(api, addressed?.version ?? { token: name }, line => io.out(line))
  const { version, state, reason } = await output.read()
  output.end()
  io.err(`waiter: The release step of version ${version}: ${state}. ${reason ?? ''}`.trimEnd())
  return EXIT.ok
}

function readFilters({ instance, since, until, file, json, follow }: LogsOptions): LogQuery {
  if (file !== undefined && (since ?? until ?? json) !== undefined)
    throw cliError('usage', '--file shows a file as it is; leave out --since, --until and --json')
  if (until !== undefined && follow) throw cliError('usage', 'give either --until or -f')
  const nowMs = Date.now()
  return { instance, since: parseLogTime('--since', since, nowMs), until: parseLogTime('--until', until, nowMs) }
}

async function* readPages(api: WaiterApi, query: LogQuery, first: Json, follows: boolean): AsyncIterable<Json> {
  yield first
  let failures = 0
  for (let page = first; page.more === true || follows;) {
    try {
      const next = await api.readLog({ ...query, cursor: textOf(page, 'cursor'), wait: page.more ? '0' : WAIT_SECS })
      if (next === undefined) throw cliError('notFound', GONE)
      page = next
      failures = 0
      yield page
      // Pause after a response without lines. A draining router responds at once instead of waiting for new lines, so
      // this loop would otherwise spin.
      if (follows && listOf(page, 'lines').length === 0) await wait(POLL_MS)
    } catch (error) {
      failures += 1
      if (failures > FAILURES_MAX) throw error
      await wait(POLL_MS)
    }
  }
}

async function printPages(io: Io, pages: AsyncIterable<Json>, asJson: boolean): Promise<void> {
  let shown: readonly unknown[] = []
  for await (const page of pages) {
    const warnings = Array.isArray(page.warnings) ? page.warnings : []
    for (const warning of warnings) if (!shown.includes(warning)) io.err(`waiter: ${warning}`)
    shown = warnings
    const lines = listOf(page, 'lines').map(line => `${asJson ? JSON.stringify(line) : renderOutputLine(line, io)}\n`)
    await io.outBytes(Buffer.from(lines.join('')))
  }
}
