import type { InstanceId } from '@waiter/base'

/** The part of an exchange that is needed to close its tunnel. */
export interface OpenTunnel {
  closeTunnel(): void
}

/**
 * Tracks one service's upgraded connections on this router, by instance. A WebSocket would outlast a removed instance's
 * grace period, so it gets a close frame before the instance stops. The number of open connections bounds the size.
 */
export class OpenTunnels {
  readonly #byInstance = new Map<InstanceId, Set<OpenTunnel>>()
  #closing: ReadonlySet<InstanceId> = new Set()

  add(instanceId: InstanceId, tunnel: OpenTunnel): void {
    const tunnels = this.#byInstance.get(instanceId) ?? new Set()
    this.#byInstance.set(instanceId, tunnels)
    tunnels.add(tunnel)
    // This tunnel was opened after the instance's other tunnels were closed.
    if (this.#closing.has(instanceId)) tunnel.closeTunnel()
  }

  delete(instanceId: InstanceId, tunnel: OpenTunnel): void {
    const tunnels = this.#byInstance.get(instanceId)
    if (tunnels?.delete(tunnel) && tunnels.size === 0) this.#byInstance.delete(instanceId)
  }

  /** Closes the tunnels of instances that are about to stop. It is safe to call repeatedly. */
  closeOn(instanceIds: readonly InstanceId[]): void {
    this.#closing = new Set(instanceIds)
    for (const instanceId of instanceIds)
      for (const tunnel of [...(this.#byInstance.get(instanceId) ?? [])]) tunnel.closeTunnel()
  }
}
