import { type InstanceId, type ServiceId, WaiterError } from '@waiter/base'
import type { InstanceSignal, MergedOutput } from '@waiter/protocol'
import type { LogEntry, LogPiece, LogRange, OutputQuery } from '@waiter/schedulers'
import { isEnded } from '../services/tracked-instance.ts'
import type { LeaderState } from '../state/leader-state.ts'
import { mergeOutput } from './merge-output.ts'

/**
 * The timeout for checking whether an instance's log has new lines. It is short because hosts respond within
 * milliseconds, and one slow log must not delay the others.
 */
const PROBE_MS_MAX = 250

/** Handles user commands for single instances: stopping them and reading their output. */
export class InstanceCommands {
  readonly #state: LeaderState

  constructor(state: LeaderState) {
    this.#state = state
  }

  /** Stops or replaces an instance. @returns false if the instance is not running */
  signal({ serviceId, instanceId, kind, drainTimeoutMs }: InstanceSignal): boolean {
    const { services, clock, log } = this.#state
    const service = services.get(serviceId)
    const record = service?.instances.get(instanceId)
    if (service === undefined || record === undefined || isEnded(record)) return false
    const sinceMs = clock.nowMs()
    log.info({ serviceId, instanceId, kind, drainTimeoutMs }, 'received a request to stop or replace an instance')
    if (kind === 'expire') service.requestExpiry(instanceId)
    else if (!service.removals.get(instanceId)?.isStopping)
      service.beginRemoval(instanceId, {
        reason: kind === 'force-kill' ? 'Killed on request' : 'Stopped on request',
        sinceMs,
        isStopping: false,
        isFinal: true,
        isUnconditional: true,
        isHard: kind === 'force-kill',
        ...(kind === 'force-kill' ? { drainUntilMs: sinceMs } : {}),
        ...(kind === 'soft-kill' && drainTimeoutMs > 0 ? { drainUntilMs: sinceMs + drainTimeoutMs } : {}),
      })
    this.#state.touch(service)
    return true
  }

  async readLog(serviceId: ServiceId, instanceId: InstanceId, path: string, range: LogRange): Promise<LogPiece> {
    this.#requireInstance(serviceId, instanceId)
    return await this.#state.scheduler.readLog({ serviceId, instanceId }, path, range)
  }

  async logs(serviceId: ServiceId, instanceId: InstanceId, path: string): Promise<readonly LogEntry[]> {
    this.#requireInstance(serviceId, instanceId)
    return await this.#state.scheduler.logs({ serviceId, instanceId }, path)
  }

  async readOutput(query: OutputQuery): Promise<MergedOutput> {
    return mergeOutput((await this.#state.scheduler.readOutput?.(query)) ?? [], query)
  }

  /**
   * Checks several logs for new lines. Returns null for each query that has lines, fails or times out; the caller must
   * read those individually.
   */
  async probeOutput(queries: readonly OutputQuery[]): Promise<readonly (MergedOutput | null)[]> {
    const late = Promise.withResolvers<null>()
    const cancel = this.#state.clock.schedule(PROBE_MS_MAX, () => late.resolve(null))
    const probe = (query: OutputQuery) => this.readOutput({ ...query, linesMax: 1 }).catch(() => null)
    const outputs = await Promise.all(queries.map(query => Promise.race([probe(query), late.promise])))
    cancel()
    return outputs.map(output => (output?.chunks.length === 0 ? output : null))
  }

  /** Throws unless the instance is known. Recently ended instances count as known. */
  #requireInstance(serviceId: ServiceId, instanceId: InstanceId): void {
    if (this.#state.services.get(serviceId)?.instances.has(instanceId)) return
    throw new WaiterError(`no such instance: ${instanceId}`, { code: 'WTR_NO_SUCH_INSTANCE', status: 404 })
  }
}
