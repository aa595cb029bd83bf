/**
 * The relay of one instance or task on a host. It gets its listening sockets from descriptor 3 on, and its orders on
 * stdin. It belongs to no process of Waiter, so it outlasts their restarts, and ends with the process that it serves.
 */
import { readdirSync, readFileSync, rmSync } from 'node:fs'
import { createServer, type Socket } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { findAccount } from '@waiter/base/socket-account'
import type { RelayOrders } from './host-relay.ts'
import { CONNECTIONS_MAX, refuse, relay } from './relay.ts'
import { readStartTicks } from './start-ticks.ts'

const FIRST_FD = 3
const CHECK_MS = 1_000
/** Other processes of an instance may finish their calls after its first one has ended. */
const LINGER_MS_MAX = 300_000

const input = await text(process.stdin)
if (input === '') process.exit(0)
const { links, directory, user, note } = JSON.parse(input) as RelayOrders
const startTicks = readStartTicks(user.pid)
let connections = 0
let routers: { readonly urls: readonly string[]; readonly untilMs: number } | undefined

for (const [index, link] of links.entries()) {
  const server = createServer({ allowHalfOpen: true, noDelay: true, pauseOnConnect: true }, async client => {
    connections += 1
    client.on('error', () => undefined).once('close', () => connections--)
    if (await isUser(client)) await relay(client, link, { list: listRouters })
    else refuse(client, '403 Forbidden', 'This link belongs to another service.')
  })
  server.maxConnections = CONNECTIONS_MAX
  server.on('error', () => undefined).listen({ fd: FIRST_FD + index, backlog: CONNECTIONS_MAX })
}

let lingeredMs = 0
setInterval(() => {
  if (isRunning()) return
  lingeredMs += CHECK_MS
  if (connections > 0 && lingeredMs <= LINGER_MS_MAX) return
  rmSync(note, { force: true })
  process.exit(0)
}, CHECK_MS)

async function isUser(client: Socket): Promise<boolean> {
  const { remoteAddress } = client
  // An engine gives the address of an ended container to the next one.
  if ('address' in user) return remoteAddress === user.address && isRunning()
  if (remoteAddress !== '127.0.0.1') return false
  return (await findAccount(client)) === user.uid
}

function isRunning(): boolean {
  return startTicks !== undefined && readStartTicks(user.pid) === startTicks
}

/** Each file has a router of this host, and then those of others. Connections are spread over the former. */
function listRouters(): readonly string[] {
  if (routers === undefined || routers.untilMs < performance.now()) {
    const names = readOr(() => readdirSync(directory), []).filter(name => name.endsWith('.txt'))
    const files = names.map(name => readOr(() => readFileSync(join(directory, name), 'utf8'), '').split('\n'))
    const urls = [...shuffle(files.map(([own = '']) => own)), ...shuffle(files.flatMap(lines => lines.slice(1)))]
    routers = { urls: [...new Set(urls)].filter(url => URL.canParse(url)), untilMs: performance.now() + CHECK_MS }
  }
  return routers.urls
}

function shuffle(urls: readonly string[]): readonly string[] {
  const keys = new Map(urls.map(url => [url, Math.random()]))
  return urls.toSorted((a, b) => keys.get(a)! - keys.get(b)!)
}

function readOr<Value>(read: () => Value, otherwise: Value): Value {
  try {
    return read()
  } catch {
    return otherwise
  }
}
