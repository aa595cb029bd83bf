/** Joins the connections of a link's URL to routers. It reads none of their bytes, so every protocol of routers works. */
import { createHmac, randomUUID } from 'node:crypto'
import { connect, type Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'

/** How long a connection waits for any router, which covers the restart of a cluster's only one. */
const WAIT_MS_MAX = 15_000
/** A router has this long to greet in the first round. Each round allows more, in case all routers are busy. */
const GREETING_MS = 1_000
const PAUSE_MS = 100
/** A router that has not answered is tried last for this long. */
const DOUBT_MS = 10_000
const KEEP_ALIVE_MS = 10_000
const REFUSED = 'No router knows the key of this link. If the cluster secret has changed, restart the caller.'
/** The limit on the open connections of one link. */
export const CONNECTIONS_MAX = 4_096

/** A link as routers have it proved. Never log the key. */
export interface SignedLink {
  readonly variable: string
  readonly claim: string
  readonly key: string
}

type LinkKey = Pick<SignedLink, 'claim' | 'key'>

export interface Routers {
  /** Returns the URLs of the routers to try, the best first. */
  list(): readonly string[]
  /** True if any router may answer at such a URL, as behind a Kubernetes Service. */
  readonly isBalanced?: boolean
}

/** `refused` means that a program has answered the signature with something else than its own. */
type Failure = 'absent' | 'refused'

const doubtedUntilMs = new Map<string, number>()

export async function relay(client: Socket, link: LinkKey, routers: Routers): Promise<void> {
  const router = await findRouter(client, link, routers)
  if (router === 'absent') return refuse(client, '503 Service Unavailable', 'No router of Waiter takes this link.')
  if (router === 'refused') return refuse(client, '403 Forbidden', REFUSED)
  for (const [from, to] of [
    [client, router],
    [router, client],
  ] as const) {
    from.pipe(to)
    // A clean end could make a truncated answer look complete.
    from.once('close', hasFailed => (hasFailed && !to.writableEnded ? to.resetAndDestroy() : to.destroySoon()))
  }
  if (client.destroyed) router.destroy()
}

export function refuse(client: Socket, status: string, reason: string): void {
  const head = `HTTP/1.1 ${status}\r\nconnection: close\r\ncontent-length: ${reason.length + 1}\r\n\r\n`
  client.resume().end(`${head}${reason}\n`)
  setTimeout(() => client.destroy(), GREETING_MS).unref()
}

async function findRouter(client: Socket, link: LinkKey, routers: Routers): Promise<Socket | Failure> {
  const untilMs = performance.now() + WAIT_MS_MAX
  const isDoubted = (url: string): number => Number((doubtedUntilMs.get(url) ?? 0) > performance.now())
  for (let allowedMs = GREETING_MS; ; allowedMs += GREETING_MS / 2) {
    const failures = new Set<Failure>()
    for (const url of routers.list().toSorted((a, b) => isDoubted(a) - isDoubted(b))) {
      const router = await greet(url, link, routers, Math.min(allowedMs, untilMs - performance.now()))
      if (typeof router !== 'string') return router
      failures.add(router)
      doubtedUntilMs.set(url, performance.now() + DOUBT_MS)
    }
    const isOver = client.destroyed || performance.now() >= untilMs
    // An absent router may return, and the program that has refused may be no router.
    if (failures.has('refused') && (isOver || !failures.has('absent'))) return 'refused'
    if (isOver) return 'absent'
    await sleep(PAUSE_MS)
  }
}

/**
 * None of the client's bytes are sent before a router has proved that it has the key too. So trying the next one repeats no
 * request, and a program that has taken the port of a stopped router gets none.
 */
function greet(url: string, { claim, key }: LinkKey, routers: Routers, allowedMs: number): Promise<Socket | Failure> {
  const { promise, resolve } = Promise.withResolvers<Socket | Failure>()
  const sign = (text: string): string => createHmac('sha256', key).update(text).digest('hex')
  const { hostname, port } = new URL(url)
  const router = connect({
    host: hostname.replace(/^\[|]$/g, ''),
    port: Number(port || 80),
    allowHalfOpen: true,
    noDelay: true,
    keepAlive: true,
    keepAliveInitialDelay: KEEP_ALIVE_MS,
  })
  const giveUp = (failure: Failure): void => {
    clearTimeout(timer)
    router.destroy()
    resolve(failure)
  }
  const miss = (): void => giveUp('absent')
  const timer = setTimeout(miss, Math.max(1, allowedMs))
  router.on('error', miss).once('end', miss).write(toLine('waiter-link'))
  router.once('data', (line: Buffer) => {
    // A router of an earlier release answers with an HTTP error.
    if (line[0] !== 0 || line.indexOf('\n') !== line.length - 1) return miss()
    const [called, counter] = [routers.isBalanced ? '*' : url, randomUUID()]
    const signature = sign(`relay ${called} ${counter} ${line.subarray(1, -1)}`)
    router.write(toLine(`${claim} ${signature} ${called} ${counter}`))
    router.once('data', (reply: Buffer) => {
      if (!reply.equals(toLine(sign(`router ${counter}`)))) return giveUp('refused')
      clearTimeout(timer)
      resolve(router.pause().off('end', miss))
    })
  })
  return promise
}

/** A zero in a string would end up in the text of a pod's program, which no command line can carry. */
function toLine(text: string): Buffer {
  return Buffer.concat([Buffer.of(0), Buffer.from(`${text}\n`)])
}
