import { setTimeout as wait } from 'node:timers/promises'
import { MS_PER_SECOND, printable } from '@waiter/base'
import { askAll, type ClusterAnswer, type CommandContext, type FormatOptions, formatOf, print } from '../context.ts'
import { cliError, EXIT } from '../errors.ts'
import { labelOf } from '../http/problems.ts'
import { textOf } from '../http/waiter-api.ts'
import type { Io } from '../io.ts'
import { chooseToken } from '../lookup/choose-token.ts'
import { renderStatus } from './render-status.ts'
import { ask, mayPass, type Overview } from './status-api.ts'
import { clip, renderTime, widthOf, wrap } from './text.ts'

export interface StatusOptions extends FormatOptions {
  readonly all?: boolean
  readonly owner?: string
  readonly watch?: boolean
  readonly interval: number
}

type Overviews = readonly ClusterAnswer<Overview>[]
type Query = Parameters<typeof ask>[2]

/**
 * The escape sequence that moves the cursor to the top left and erases the screen. It changes no terminal mode, so
 * nothing needs restoring after Ctrl-C.
 */
const REDRAW = '\u001b[H\u001b[J'
const SUGGESTIONS_MAX = 3
/** A terminal shows this many rows, and counts the rest. Piped output has all. */
const TERMINAL_ROWS_MAX = 1_000

/** `waiter status`: lists the state of tokens and services. */
export async function status(
  context: CommandContext,
  given: readonly string[],
  options: StatusOptions,
): Promise<number> {
  const { io } = context
  const format = formatOf(options)
  const names = await Promise.all(given.map(name => chooseToken(context, name)))
  const owner = options.owner ?? (options.all ? '*' : undefined)
  const query = { owner, name: names.join(',') || undefined, calls: 'true' }
  if (options.watch) return await watch(context, query, options)
  const isRead = format === 'text' && io.columns !== undefined && names.length === 0
  const limit = isRead ? { limit: String(TERMINAL_ROWS_MAX) } : {}
  const { answers } = await askAll(context, api => ask(api, 'GET /overview', { ...query, ...limit }))
  const data = dataOf(answers)
  const missing = names.filter(name => !data.services.some(row => row.name === name))
  for (const warning of data.warnings) io.err(`waiter: ${warning}`)
  if (format !== 'text') await print(io, data, format)
  else if (data.services.length > 0 || names.length === 0)
    io.out(linesOf(context, answers, Number.POSITIVE_INFINITY).join('\n'))
  if (missing.length === 0) return EXIT.ok
  const meant = await findLongerNames(answers, missing)
  if (meant.length > 0) io.err(`waiter: did you mean ${meant.join(' or ')}?`)
  throw cliError('notFound', `no token or running service is named ${missing.join(', ')}`)
}

/** Finds the tokens that add a domain to one of the names, as the token `cart.shop` does for the object `cart`. */
async function findLongerNames(answers: Overviews, names: readonly string[]): Promise<readonly string[]> {
  // The result is only a hint, so a failure must not replace the error that it belongs to.
  const lists = await Promise.all(answers.map(({ api }) => api.listTokens({}).catch(() => [])))
  const tokens = new Set(lists.flat().map(entry => textOf(entry, 'token')))
  return [...tokens].filter(token => names.some(name => token.startsWith(`${name}.`))).slice(0, SUGGESTIONS_MAX)
}

/** Runs until the process is interrupted. After the first response, it tolerates outages of any length. */
async function watch(context: CommandContext, query: Query, options: StatusOptions): Promise<never> {
  const { io } = context
  const format = formatOf(options)
  let answers: Overviews = []
  for (;;) {
    const size = format === 'text' ? io.screenSize?.() : undefined
    const problems: string[] = []
    const quiet: Io = { ...io, columns: size?.columns, err: text => void problems.push(text) }
    const framed = { ...context, io: quiet }
    try {
      answers = (await askAll(framed, api => ask(api, 'GET /overview', { ...query, limit: size?.rows.toString() })))
        .answers
    } catch (error) {
      if (answers.length === 0 || !mayPass(error)) throw error
      problems.push(`This is out of date. ${error.message}`)
    }
    const data = dataOf(answers, problems)
    if (format === 'json') io.out(printable(JSON.stringify(data)))
    else if (format === 'yaml') {
      io.out('---')
      await print(io, data, format)
    } else {
      const title = `${renderTime(Date.now(), Date.now())}, every ${options.interval} s. Ctrl-C ends.`
      const top = [title, ...data.warnings.flatMap(warning => wrap('! ', warning, widthOf(quiet)))]
      const lines = linesOf(framed, answers, (size?.rows ?? Number.POSITIVE_INFINITY) - top.length - 1)
      io.out((size === undefined ? '' : REDRAW) + [...top, ...lines].join('\n'))
    }
    await wait(options.interval * MS_PER_SECOND)
  }
}

function dataOf(answers: Overviews, problems: readonly string[] = []) {
  return {
    services: answers.flatMap(({ api, value }) => value.services.map(row => ({ ...row, cluster: api.cluster.name }))),
    warnings: [
      ...problems,
      ...answers.flatMap(({ api, value }) => value.warnings.map(text => `${api.cluster.name}: ${text}`)),
    ],
  }
}

function linesOf({ io, apis }: CommandContext, answers: Overviews, linesMax: number): readonly string[] {
  return answers.flatMap(({ api, value }) => {
    const title = apis.length > 1 ? [clip(`=== ${labelOf(api.cluster)}`, widthOf(io))] : []
    const maker = io.columns === undefined ? 'create' : 'deploy'
    if (value.total === 0)
      return [...title, `No tokens. \`waiter ${maker}\` makes one, and --all shows those of other users.`]
    const screen = { ...io, nowMs: Date.now(), linesMax: Math.floor(linesMax / answers.length) - title.length }
    return [...title, ...renderStatus(value, screen)]
  })
}
