import { formatBytes } from '@waiter/base'

/** Engines refuse images with more than about 125 layers. */
const LAYERS_MAX = 1_000

/** One line of the engine's answer to a pull. */
export interface PullLine {
  readonly id?: string
  readonly status?: string
  readonly error?: string
  readonly progressDetail?: { readonly current?: number; readonly total?: number } | null
}

/** Adds up what the engine reports about one pull. */
export class PullProgress {
  readonly #layers = new Map<string, { readonly current: number; readonly total: number }>()
  /** Docker reports the digest that it has pulled. Podman does not. */
  digest: string | undefined

  add({ id, status = '', progressDetail }: PullLine): void {
    this.digest = /^Digest: (sha256:[0-9a-f]{64})$/.exec(status)?.[1] ?? this.digest
    if (id === undefined) return
    const known = this.#layers.get(id)
    if (status === 'Download complete' && known !== undefined) this.#layers.set(id, { ...known, current: known.total })
    if (status !== 'Downloading' || (known === undefined && this.#layers.size >= LAYERS_MAX)) return
    const { current = 0, total = 0 } = progressDetail ?? {}
    this.#layers.set(id, { current, total: Math.max(current, total) })
  }

  /** The compressed size of the layers whose download has begun. */
  get totalBytes(): number {
    return [...this.#layers.values()].reduce((sum, { total }) => sum + total, 0)
  }

  describe(image: string): string {
    const { totalBytes } = this
    const bytes = [...this.#layers.values()].reduce((sum, { current }) => sum + current, 0)
    if (totalBytes === 0) return `Pulling ${image}.`
    if (bytes === totalBytes) return `Pulling ${image}: unpacking ${formatBytes(totalBytes)}.`
    return `Pulling ${image}: ${formatBytes(bytes)} of ${formatBytes(totalBytes)}.`
  }
}
