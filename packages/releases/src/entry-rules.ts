import { hash } from 'node:crypto'
import { formatBytes, type WaiterError } from '@waiter/base'
import { archiveTooLarge, invalidArchive } from './errors.ts'
import { type ArchiveLimits, NAME_BYTES_MAX, PATH_BYTES_MAX } from './limits.ts'

export type EntryKind = 'file' | 'directory' | 'symlink' | 'hardlink'

/** A file, directory or link in an archive. */
export interface Entry {
  readonly path: string
  readonly kind: EntryKind
  readonly bytes: number
  readonly isExecutable: boolean
  /** The target of a link. Empty for other entries. */
  readonly target: string
}

/** The totals of an archive's entries. */
export interface ArchiveContent {
  readonly entries: number
  readonly unpackedBytes: number
}

const SHOWN_CHARS_MAX = 200

/**
 * Checks the entries of one archive in their order, and counts them. Packing, checking and unpacking all use it.
 *
 * An accepted entry lies inside the folder, has only real directories above it, and replaces no other entry. So
 * unpacking never writes through a link.
 */
export class EntryRules {
  readonly #limits: ArchiveLimits
  /** The kind of each path so far. The keys are hashes, so that long paths do not use more memory. */
  readonly #kinds = new Map<string, EntryKind>([[keyOf([]), 'directory']])
  #unpackedBytes = 0

  constructor(limits: ArchiveLimits) {
    this.#limits = limits
  }

  /** Directories count also if they have no entry of their own. The folder itself does not count. */
  get content(): ArchiveContent {
    return { entries: this.#kinds.size - 1, unpackedBytes: this.#unpackedBytes }
  }

  /**
   * Returns the entry with a normalized path, which is empty for the folder itself.
   *
   * @throws WaiterError WTR_RELEASE_INVALID or WTR_RELEASE_TOO_LARGE
   */
  admit(entry: Entry): Entry {
    const names = splitPath(entry.path)
    const known = this.#kinds.get(keyOf(names))
    if (known !== undefined && (known !== 'directory' || entry.kind !== 'directory')) {
      throw refuseEntry(entry.path, 'appears twice')
    }
    if (entry.kind === 'symlink') this.#checkSymlink(entry, names.length - 1)
    const target = entry.kind === 'hardlink' ? this.#findLinkedFile(entry) : entry.target
    this.#addParents(entry, names)
    this.#kinds.set(keyOf(names), entry.kind)
    this.#unpackedBytes += entry.bytes
    const { entriesMax, unpackedBytesMax } = this.#limits
    if (this.content.entries > entriesMax) {
      throw archiveTooLarge(`more than ${entriesMax.toLocaleString('en-US')} files and directories`)
    }
    if (this.#unpackedBytes > unpackedBytesMax) {
      throw archiveTooLarge(`more than ${formatBytes(unpackedBytesMax)} when it is unpacked`)
    }
    return { ...entry, path: names.join('/'), target }
  }

  #addParents(entry: Entry, names: readonly string[]): void {
    for (let depth = names.length - 1; depth > 0; depth--) {
      const parent = names.slice(0, depth)
      const key = keyOf(parent)
      const kind = this.#kinds.get(key)
      if (kind === 'directory') return
      if (kind !== undefined) throw refuseEntry(entry.path, `lies below ${quote(parent.join('/'))}, a link or a file`)
      this.#kinds.set(key, 'directory')
    }
  }

  /**
   * A target may go up only at its start, where the real directories are known. A later `..` could follow another
   * link, and then leave the folder although the text of the target does not.
   */
  #checkSymlink({ path, target }: Entry, depth: number): void {
    if (target === '' || target.includes('\0') || Buffer.byteLength(target) > PATH_BYTES_MAX) {
      throw refuseEntry(path, 'is a link without a valid target')
    }
    if (this.#limits.allowsOuterLinks) return
    const steps = namesOf(target)
    const ups = steps.filter(name => name === '..').length
    if (target.startsWith('/') || ups > depth || steps.includes('..', ups)) {
      throw refuseEntry(
        path,
        `is a link to ${quote(target)}, which can point outside the folder. Replace it with a copy, or list it in .waiterignore`,
      )
    }
  }

  #findLinkedFile({ path, target }: Entry): string {
    const names = namesOf(target)
    if (!target.startsWith('/') && this.#kinds.get(keyOf(names)) === 'file') return names.join('/')
    throw refuseEntry(path, `is a hard link to ${quote(target)}, which is outside the folder or not an earlier file`)
  }
}

/** @param problem completes the sentence "The entry PATH of the release …" */
export function refuseEntry(path: string, problem: string): WaiterError {
  return invalidArchive(`The entry ${quote(path)} of the release ${problem}.`)
}

function splitPath(path: string): readonly string[] {
  const names = namesOf(path)
  if (path.startsWith('/') || names.includes('..')) throw refuseEntry(path, 'points outside the folder')
  if (path.includes('\0')) throw refuseEntry(path, 'has a null byte in its name')
  if (Buffer.byteLength(path) > PATH_BYTES_MAX || names.some(name => Buffer.byteLength(name) > NAME_BYTES_MAX)) {
    throw refuseEntry(path, `is too long: a path may have ${PATH_BYTES_MAX} bytes, and a name ${NAME_BYTES_MAX}`)
  }
  return names
}

function namesOf(path: string): readonly string[] {
  return path.split('/').filter(name => name !== '' && name !== '.')
}

function keyOf(names: readonly string[]): string {
  return hash('sha256', names.join('/'), 'base64')
}

/** Quotes untrusted text for a message, and escapes its control characters. */
function quote(text: string): string {
  return JSON.stringify(text.length > SHOWN_CHARS_MAX ? `${text.slice(0, SHOWN_CHARS_MAX)}…` : text)
}
