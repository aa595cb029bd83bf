import { type Clock, type InstanceId, NO_ENTRIES, NO_MEMBERS, withEntry, withoutEntry } from '@waiter/base'

/** How long an event stream may continue after the notice to close it, because it may be a response that ends soon. */
const STREAM_END_MS = 3_000

/** The part of an exchange that is needed to close its tunnel. */
export interface OpenTunnel {
  closeTunnel(): void
}

/** Lets an event stream be closed like a tunnel. Streams have no close frame, so `abort` ends it after a delay. */
export function closableStream(clock: Pick<Clock, 'schedule'>, abort: () => void): OpenTunnel {
  let isClosing = false
  return {
    closeTunnel: () => {
      if (!isClosing) clock.schedule(STREAM_END_MS, abort)
      isClosing = true
    },
  }
}

/**
 * Tracks one service's upgraded connections and event streams on this router, by instance. They may never end by
 * themselves, so they are closed before their instance stops. The number of open connections bounds the size.
 */
export class OpenTunnels {
  #byInstance: ReadonlyMap<InstanceId, Set<OpenTunnel>> = NO_ENTRIES
  #closing: ReadonlySet<InstanceId> = NO_MEMBERS

  add(instanceId: InstanceId, tunnel: OpenTunnel): void {
    const tunnels = this.#byInstance.get(instanceId) ?? new Set()
    this.#byInstance = withEntry(this.#byInstance, instanceId, tunnels)
    tunnels.add(tunnel)
    // This tunnel was opened after the instance's other tunnels were closed.
    if (this.#closing.has(instanceId)) tunnel.closeTunnel()
  }

  delete(instanceId: InstanceId, tunnel: OpenTunnel): void {
    const tunnels = this.#byInstance.get(instanceId)
    if (tunnels?.delete(tunnel) && tunnels.size === 0) this.#byInstance = withoutEntry(this.#byInstance, instanceId)
  }

  /** Closes the tunnels of instances that are about to stop. It is safe to call repeatedly. */
  closeOn(instanceIds: readonly InstanceId[]): void {
    this.#closing = instanceIds.length === 0 ? NO_MEMBERS : new Set(instanceIds)
    for (const instanceId of instanceIds)
      for (const tunnel of [...(this.#byInstance.get(instanceId) ?? [])]) tunnel.closeTunnel()
  }
}
