import { countOf, printableLine, WaiterError } from '@waiter/base'
import {
  type Difference,
  findDifferences,
  findGeneralNotes,
  findNameClashes,
  type Move,
} from '../compare/find-differences.ts'
import { readServerRules } from '../compare/server-rules.ts'
import { type CommandContext, type FormatOptions, formatOf, print, restrictTo } from '../context.ts'
import { cliError, ERRORS, EXIT } from '../errors.ts'
import { readMany } from '../http/read-many.ts'
import { type Json, textOf, type WaiterApi } from '../http/waiter-api.ts'

export interface CompareOptions extends FormatOptions {
  readonly user?: string
}

interface ComparedToken {
  readonly token: string
  readonly owner: string
  readonly differences: readonly Difference[]
}

interface Report {
  readonly compared: number
  readonly tokens: readonly ComparedToken[]
  /** Tokens that the new server does not have yet. */
  readonly missing: readonly string[]
  readonly notes: readonly string[]
}

/** `waiter compare OLD NEW`: lists the tokens that would behave differently on the new server. It only reads. */
export async function compare(
  context: CommandContext,
  from: string,
  to: string,
  options: CompareOptions,
): Promise<number> {
  const format = formatOf(options)
  const [source, target] = restrictTo(context, [from, to]).apis as [WaiterApi, WaiterApi]
  const report = await createReport(source, target, options.user)
  if (format === 'text') context.io.out(renderReport(report, target.cluster.name))
  else await print(context.io, report, format)
  return report.tokens.length === 0 ? EXIT.ok : EXIT.failed
}

async function createReport(source: WaiterApi, target: WaiterApi, user: string | undefined): Promise<Report> {
  const move = { from: readServerRules(await source.readSettings()), to: readServerRules(await target.readSettings()) }
  if (move.to.isOriginal)
    throw cliError('usage', `${target.cluster.name} is the original Waiter; name the old server first`)
  const [all, present] = await Promise.all([source.listTokens({}), target.listTokens({})])
  const moving = all
    .filter(entry => user === undefined || entry['owner'] === user)
    .sort((a, b) => nameOf(a).localeCompare(nameOf(b)))
  const copied = new Set(present.map(nameOf))
  const clashes = findNameClashes(all, present)
  const compareEntry = async (entry: Json): Promise<ComparedToken> => {
    const token = nameOf(entry)
    const found = await compareToken(move, token, source, copied.has(token) ? target : undefined)
    return { token, owner: textOf(entry, 'owner'), differences: found.concat(clashes.get(token) ?? []) }
  }
  const tokens = await readMany(moving, compareEntry)
  return {
    compared: moving.length,
    tokens: tokens.filter(({ differences }) => differences.length > 0),
    missing: moving.map(nameOf).filter(token => !copied.has(token)),
    notes: findGeneralNotes(move, moving),
  }
}

async function compareToken(
  move: Move,
  token: string,
  source: WaiterApi,
  target: WaiterApi | undefined,
): Promise<readonly Difference[]> {
  try {
    const [stored, copy] = await Promise.all([source, target].map(api => api?.readToken(token, { isOneOfMany: true })))
    // Skip a token that was deleted between listing the tokens and reading this one.
    return stored === undefined ? [] : findDifferences(move, token, stored.body, copy?.body)
  } catch (error) {
    if (!(error instanceof WaiterError) || error.code === ERRORS.unreachable) throw error
    return [{ kind: 'unreadable', message: error.message }]
  }
}

function nameOf(entry: Json): string {
  return textOf(entry, 'token')
}

function renderReport({ compared, tokens, missing, notes }: Report, target: string): string {
  const lines = tokens.flatMap(({ token, owner, differences }) => [
    `${token} (${owner})`,
    ...differences.map(({ kind, message }) => `  ${kind}: ${message}`),
    '',
  ])
  lines.push(...notes.map(note => `Note: ${note}`))
  if (missing.length > 0)
    lines.push(`Note: ${target} does not have ${missing.length} of the tokens yet; --json lists them.`)
  lines.push(`${tokens.length} of ${countOf(compared, 'token')} would behave differently on ${target}.`)
  return lines.map(printableLine).join('\n')
}
