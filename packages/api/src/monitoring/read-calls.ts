import { askRouters } from '@waiter/router'
import { listLinks, mayChangeToken } from '@waiter/services'
import { type Call, describeCalls, type StatusRow } from '@waiter/status'
import type { ApiParts } from '../api-context.ts'
import { tokensOf } from '../status/status-replica.ts'

/** How long the routers get to send their counts. */
const ASK_MS = 1_000
/** The most calls that a row lists, and the most tokens that each further step of a chain follows. */
const CALLS_SHOWN_MAX = 100
/** An explanation follows a chain of calls for this many services behind the first callee. */
const STEPS_MAX = 3

/** Adds to each row whom its token calls, and who calls it. */
export async function addCallsToRows<Row extends StatusRow>(
  parts: ApiParts,
  requester: string,
  rows: readonly Row[],
): Promise<readonly Row[]> {
  const calls = await readCalls(
    parts,
    requester,
    rows.flatMap(({ kind, name }) => (kind === 'token' ? name : [])),
  )
  return rows.map(row => {
    const own = calls.filter(({ caller, callee }) => caller === row.name || callee === row.name)
    return own.length === 0 ? row : { ...row, calls: own.slice(0, CALLS_SHOWN_MAX) }
  })
}

/** Adds the calls of a token, and the calls further down its chains that wait for an instance. */
export async function addChainToRow(parts: ApiParts, requester: string, row: StatusRow): Promise<StatusRow> {
  if (row.kind !== 'token') return row
  await (await parts.overview()).refresh([row.name])
  const [shown] = await addCallsToRows(parts, requester, [row])
  const own = shown?.calls ?? []
  const seen = new Set([row.name])
  const further: Call[] = []
  let last = own.filter(({ caller }) => caller === row.name)
  for (let step = 0; step < STEPS_MAX && last.length > 0; step++) {
    const next = [...new Set(last.flatMap(({ callee }) => (seen.has(callee) ? [] : callee)))].slice(0, CALLS_SHOWN_MAX)
    for (const token of next) seen.add(token)
    last = (await readCalls(parts, requester, next)).filter(({ caller }) => next.includes(caller))
    further.push(...last.filter(({ callee, wait }) => wait !== undefined && callee !== row.name))
  }
  return own.length === 0 ? row : { ...row, calls: [...own, ...further].slice(0, CALLS_SHOWN_MAX) }
}

/** Reads the calls from and to these tokens. A user sees those of which they may change the caller or the callee. */
async function readCalls(parts: ApiParts, requester: string, tokens: readonly string[]): Promise<readonly Call[]> {
  if (tokens.length === 0) return []
  const [overview, leader] = [await parts.overview(), parts.leader()]
  const serviceIds = tokens.flatMap(token => overview.servicesOf(token).map(({ id }) => id))
  // Without a leader, the links alone are shown. The overview warns of that.
  const asked =
    leader && overview.hasLeader
      ? await askRouters(leader, 'calls', { tokens, serviceIds }, ASK_MS).catch(() => undefined)
      : undefined
  const counted = [...(asked?.answers.values() ?? [])].flatMap(answer => answer ?? [])
  const links = tokens.flatMap(token => [
    ...listLinks(parts.tokens.find(token)?.record ?? {}).map(link => ({ ...link, caller: token })),
    ...parts.tokens.callers.list(token),
  ])
  const mayChange = (token: string): boolean => {
    const known = parts.tokens.find(token)
    return known !== undefined && mayChangeToken(requester, known, parts.options.entitlements)
  }
  const findCaller = (id: string) => {
    const service = overview.findService(id)
    return service && { token: tokensOf(service)[0], version: service.version }
  }
  return describeCalls(links, counted, findCaller).filter(
    ({ caller, callee }) => mayChange(caller) || mayChange(callee),
  )
}
