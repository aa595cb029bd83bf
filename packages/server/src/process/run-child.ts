import { flushCompileCache } from 'node:module'
import { type Logger, WaiterError } from '@waiter/base'
import type { MemberAddress } from '@waiter/protocol'
import { createLogger } from '../logging.ts'
import { openChannel } from './channel.ts'
import { adaptHeapGrowth, limitHeapGrowth } from './heap-growth.ts'
import type { ChildAddresses, ChildNews, StartMessage, StopMessage } from './messages.ts'
import { releaseMemoryWhenIdle } from './release-memory.ts'

/** The running router or control node inside a child process. It is started once and stopped once. */
export interface ChildRole extends ChildAddresses {
  /** Finishes work in progress within `graceMs`, then releases all resources. */
  stop(graceMs: number, message: StopMessage): Promise<void>
}

/** A running child's IPC channel to its parent. */
export interface ParentLink {
  /** Sets the one listener for the list of control processes. It gets the latest list at once, then each change. */
  onMembers(listener: (members: readonly MemberAddress[]) => void): void
  /** Sets the one listener for the addresses of the node's other workers, like `onMembers`. */
  onSiblings(listener: (addresses: readonly string[]) => void): void
  /** Sets the one listener for drain requests, like `onMembers`. */
  onDrain(listener: (drains: boolean) => void): void
  /** Sets the one listener for routers of this host that end from now on. */
  onRouterEnded(listener: (routerId: string) => void): void
  tell(news: ChildNews): void
}

const EXIT_FAILED = 1
/** sysexits EX_SOFTWARE: a broken invariant. */
const EXIT_BUG = 70

/**
 * Runs a child process, which starts and stops on its parent's messages. If the parent dies, the child exits
 * immediately. All durable state is on disk, and instances keep running until they are adopted.
 */
export function runChild<Start extends StartMessage>(
  kind: Start['kind'],
  start: (message: Start, log: Logger, parent: ParentLink) => Promise<ChildRole>,
): void {
  // Flush the compile cache now. Node would otherwise write it only at exit, and lose it if the process is killed.
  flushCompileCache()
  // Ignore these signals and let the parent decide. Ctrl-C and a closed terminal signal the whole process group.
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, () => undefined)
  process.on('disconnect', () => process.exit(EXIT_FAILED))
  let log: Logger | undefined
  const crash = (error: unknown): void => {
    log?.error({ err: error }, 'unexpected error (a bug); this process exits and will be restarted')
    console.error(error)
    // Give the asynchronous logger a moment to flush before exiting.
    setTimeout(() => process.exit(EXIT_BUG), 100)
  }
  process.on('uncaughtException', crash)
  process.on('unhandledRejection', crash)

  const { onMessage, send, end } = openChannel()
  let role: ChildRole | undefined
  const members = new Latest<readonly MemberAddress[]>()
  const siblings = new Latest<readonly string[]>()
  const draining = new Latest<boolean>()
  let onEnded: (routerId: string) => void = () => undefined
  const parent: ParentLink = {
    onMembers: listener => members.listen(listener),
    onSiblings: listener => siblings.listen(listener),
    onDrain: listener => draining.listen(listener),
    onRouterEnded: listener => {
      onEnded = listener
    },
    tell: send,
  }
  const begin = (message: Start): void => {
    log = createLogger(`${message.nodeId}-${kind.replace('start-', '')}`, message.settings.log.level, message.log)
    start(message, log, parent).then(
      started => {
        role = started
        releaseMemoryWhenIdle()
        if (kind === 'start-router') limitHeapGrowth()
        else adaptHeapGrowth()
        const { address, secureAddress, publicAddress, raftAddress, peerAddress, sinceMs, routerId } = started
        send({ kind: 'ready', address, secureAddress, publicAddress, raftAddress, peerAddress, sinceMs, routerId })
      },
      error => {
        log?.error({ err: error }, 'this process failed to start')
        const isKnown = error instanceof WaiterError
        if (!isKnown) console.error(error)
        send({
          kind: 'failed',
          code: isKnown ? error.code : 'WTR_INTERNAL',
          message: isKnown ? error.message : 'internal error while starting',
        })
        setTimeout(() => process.exit(EXIT_FAILED), 100)
      },
    )
  }
  onMessage(message => {
    if (message.kind === 'stop') void stop(role, message, log).then(end)
    else if (message.kind === 'members') members.tell(message.members)
    else if (message.kind === 'siblings') siblings.tell(message.addresses)
    else if (message.kind === 'router-ended') onEnded(message.routerId)
    else if (message.kind === 'drain') draining.tell(message.drains)
    else if (message.kind === kind) begin(message as Start)
  })
}

/** Keeps the latest value for a listener that may be set later. */
class Latest<Value> {
  #value: Value | undefined
  #listener: ((value: Value) => void) | undefined

  listen(listener: (value: Value) => void): void {
    this.#listener = listener
    if (this.#value !== undefined) listener(this.#value)
  }

  tell(value: Value): void {
    this.#value = value
    this.#listener?.(value)
  }
}

async function stop(role: ChildRole | undefined, message: StopMessage, log: Logger | undefined): Promise<void> {
  try {
    await role?.stop(message.graceMs, message)
  } catch (error) {
    log?.error({ err: error }, 'could not shut down gracefully; exiting anyway')
  }
}
