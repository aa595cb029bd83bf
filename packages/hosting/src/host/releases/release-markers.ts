import { mkdirSync, readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import type { ServiceId } from '@waiter/base'
import { replaceFile, withReserve } from '@waiter/base/node'
import { parseJson, readBootId, START_FILE } from '@waiter/drivers/process-parts'
import type { ReleaseId } from '@waiter/releases'
import { flushTree } from '../kept/flush-tree.ts'
import { readIfPresent } from '../read-if-present.ts'

export const DIRECTORY_NAME: RegExp = /^[0-9a-f]+-[0-9a-f]+$/

/** The file that marks a release directory as complete. */
export interface Marker {
  readonly release: ReleaseId
  /** The latest boot in which the files were known to be whole. */
  readonly bootId: string
  /** The owner of the files. Null for Waiter's own user. */
  readonly uid: number | null
  readonly usedAtMs: number
  /** When the directory became complete, by the clock that dates its files. Releases before 0.4.0 omit it. */
  readonly completedAtMs?: number
  /** When the directory got `release`, which is later if a release step has added files. Releases before 0.5.0 omit it. */
  readonly arrivedAtMs?: number | undefined
  readonly services: readonly ServiceId[]
}

/**
 * The markers of a host's release directories. Every start replaces a marker, and must not wait for the disk. So
 * `flush` later writes a copy, once. The copy proves that the files are on the disk, and stands in for a marker that a
 * power loss has emptied.
 *
 * ```
 * <root>/ready/NAME      the marker
 * <root>/flushed/NAME    its copy; releases before 0.6.0 neither write nor remove it
 * ```
 */
export class ReleaseMarkers {
  readonly #ready: string
  readonly #flushed: string
  readonly #bootId = readBootId()

  constructor(root: string) {
    this.#ready = join(root, 'ready')
    this.#flushed = join(root, 'flushed')
    for (const folder of [this.#ready, this.#flushed])
      withReserve('all', () => mkdirSync(folder, { recursive: true, mode: 0o700 }))
  }

  listNames(): readonly string[] {
    return readdirSync(this.#ready).filter(name => DIRECTORY_NAME.test(name))
  }

  /** Returns undefined if the directory is not complete. */
  read(name: string): Marker | undefined {
    const text = readIfPresent(join(this.#ready, name))
    return text === undefined ? undefined : ((parseJson(text) as Marker | undefined) ?? this.#readCopy(name))
  }

  /** The caller must know that the files are whole. */
  write(name: string, marker: Omit<Marker, 'bootId'>): void {
    replaceFile(join(this.#ready, name), JSON.stringify({ ...marker, bootId: this.#bootId }), START_FILE)
  }

  remove(name: string): void {
    for (const folder of [this.#flushed, this.#ready]) rmSync(join(folder, name), { force: true })
  }

  isOfThisBoot(name: string): boolean {
    return this.read(name)?.bootId === this.#bootId
  }

  /** Returns false if a power loss may have damaged the files of the release. */
  isTrusted(name: string): boolean {
    return this.isOfThisBoot(name) || isSameContent(this.read(name), this.#readCopy(name))
  }

  /** Makes the directories of this boot durable. It takes no claim, because a start would have to wait for that. */
  async flush(): Promise<void> {
    const due = new Map<string, Marker>()
    for (const name of this.listNames()) {
      await nextTurn()
      const marker = this.read(name)
      if (marker?.bootId === this.#bootId && !isSameContent(marker, this.#readCopy(name))) due.set(name, marker)
    }
    if (due.size === 0) return
    // All release directories are on the file system of the markers.
    await flushTree(this.#ready)
    for (const [name, marker] of due) {
      await nextTurn()
      if (isSameContent(marker, this.read(name)))
        replaceFile(join(this.#flushed, name), JSON.stringify(marker), START_FILE)
    }
    await flushTree(this.#flushed)
  }

  #readCopy(name: string): Marker | undefined {
    return parseJson(readIfPresent(join(this.#flushed, name)) ?? '') as Marker | undefined
  }
}

/** Returns a time after which Waiter has added no file of the release. */
export function arrivalOf({ arrivedAtMs, completedAtMs }: Marker): number {
  return arrivedAtMs ?? completedAtMs ?? 0
}

function isSameContent(one: Marker | undefined, other: Marker | undefined): boolean {
  return one !== undefined && one.release === other?.release && arrivalOf(one) === arrivalOf(other)
}
