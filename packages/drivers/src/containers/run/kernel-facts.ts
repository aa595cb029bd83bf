import { readKernelFile } from '../../process/kernel-file.ts'
import { type Listener, readListeners } from '../../process/listening-ports.ts'

/** Docker's name server listens at this address inside each container, as `/proc/net/tcp` writes 127.0.0.11. */
const DOCKER_DNS = '0B00007F'

/**
 * Lists the TCP listeners in a container's network. The list is empty if Waiter cannot see the container's processes,
 * as when Waiter itself runs in a container.
 */
export function readContainerListeners(pid: number, containerId: string): readonly Listener[] {
  return isInContainer(pid, containerId) ? readListeners(pid).filter(({ address }) => address !== DOCKER_DNS) : []
}

/** The engine may count pids in another namespace. The mounts of the right process name its container. */
export function isInContainer(pid: number, containerId: string): boolean {
  return readKernelFile(`/proc/${pid}/mountinfo`).includes(containerId)
}

/** Knows whether the kernel has lately killed a process for memory, from the host's count of such kills. */
export class KernelKills {
  #older = readKillCount()
  #newer = this.#older

  /** Forgets the kills that happened before the previous call. */
  age(): void {
    this.#older = this.#newer
    this.#newer = readKillCount()
  }

  get hasRecent(): boolean {
    return readKillCount() > this.#older
  }
}

function readKillCount(): number {
  return Number(/^oom_kill (\d+)$/m.exec(readKernelFile('/proc/vmstat'))?.[1] ?? 0)
}
