import { type Clock, type Logger, MS_PER_SECOND, OwnerShares, type ServiceId } from '@waiter/base'
import { systemClock } from '@waiter/base/node'
import type { OutputChunk } from '@waiter/schedulers'
import type { ServiceDefinition } from '@waiter/services'
import type { ControlStart } from '../process/messages.ts'
import type { LineSink } from './line-sink.ts'

/** The rate limit for forwarded lines, because each costs CPU time in a process that may be the leader. */
export const FORWARDED_LINES_PER_SECOND_MAX = 5_000

/** Sends the output of instances to other systems, line by line. */
export class OutputForwarder {
  readonly #sinks: readonly LineSink[]
  readonly #log: Logger
  readonly #clock: Pick<Clock, 'nowMs' | 'schedule'>
  /** The lines of each service that were dropped since the last warning. */
  readonly #dropped = new Map<ServiceId, number>()
  /** The lines that were forwarded in this second. */
  readonly #lines = new OwnerShares(FORWARDED_LINES_PER_SECOND_MAX)
  #second = -1

  constructor(sinks: readonly LineSink[], log: Logger, clock: Pick<Clock, 'nowMs' | 'schedule'>) {
    this.#sinks = sinks
    this.#log = log
    this.#clock = clock
  }

  forward({ text, timeMs, ...source }: Omit<OutputChunk, 'position'>, { effective }: ServiceDefinition): void {
    const second = Math.floor(this.#clock.nowMs() / MS_PER_SECOND)
    if (second !== this.#second) this.#lines.clear()
    this.#second = second
    const { name: serviceName = '', version, 'run-as-user': owner } = effective
    const room = this.#lines.roomFor(owner)
    const origin = {
      ...source,
      serviceName,
      version,
      writtenAtMs: timeMs ?? 0,
    }
    const lines = text.split('\n')
    this.#lines.take(owner, Math.min(room, lines.length))
    for (const line of lines.slice(0, room)) for (const sink of this.#sinks) sink.write(line, origin)
    if (lines.length <= room) return
    if (this.#dropped.size === 0) this.#clock.schedule(MS_PER_SECOND, () => this.#reportDropped())
    this.#dropped.set(source.serviceId, (this.#dropped.get(source.serviceId) ?? 0) + lines.length - room)
  }

  #reportDropped(): void {
    for (const [serviceId, droppedLines] of this.#dropped)
      this.#log.warn({ serviceId, droppedLines }, 'too much output to forward; `waiter logs` shows the dropped lines')
    this.#dropped.clear()
  }

  async close(): Promise<void> {
    this.#reportDropped()
    await Promise.all(this.#sinks.map(sink => sink.close?.()))
  }
}

/** Returns undefined unless forwarding is configured. */
export async function openOutputForwarder(
  { settings, nodeId }: ControlStart,
  log: Logger,
): Promise<OutputForwarder | undefined> {
  const { journal, 'otlp-endpoint': endpoint, 'otlp-headers': headers = {} } = settings['instance-logs']
  const sinks: LineSink[] = journal ? [{ write: (line, origin) => log.info({ ...origin }, line) }] : []
  if (endpoint !== undefined) {
    const { createOtlpLineSink } = await import('./otlp-logs.ts')
    sinks.push(
      createOtlpLineSink({ endpoint, headers, instanceId: nodeId, cluster: settings['cluster-config'].name, log }),
    )
  }
  return sinks.length === 0 ? undefined : new OutputForwarder(sinks, log, systemClock)
}
