import { hash } from 'node:crypto'
import { readSync } from 'node:fs'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { findMention, isCode, isPicture, judgeStore, type Mention, mayBeMentioned } from '@waiter/applications'
import { BoundedMap } from '@waiter/base'
import type { ListedFile } from '@waiter/drivers/process-parts'
import { DATABASE_HEAD_BYTES, isDatabaseHead, type WrittenPlace } from '@waiter/services/data'
import { unlessClosed, withFileBelow } from './look-below.ts'

/** The limit on the files that one look reads. The others have their turn at the next looks. */
const READS_MAX = 200
const MARKS_MAX = 1_000
/** A rewrite is recognised by so many bytes at each end of the earlier content. */
const END_BYTES = 2_048
/** A file that is written once is complete after this time. */
const WRITING_MS_MAX = 250
const SOURCES_MAX = { files: 2_000, bytes: 512 * 1024 }
const SOURCES_PER_TURN = 10

/** A file that the application has written. */
export interface WrittenFile extends ListedFile {
  /** A directory that the application cannot replace, and the file's path below it. */
  readonly at: readonly [string, string]
  /** False if only a start has written it. */
  readonly isServed: boolean
}

/** The code that may name a file. */
export interface Sources {
  readonly root: string
  readonly files: readonly ListedFile[]
  /** The command and the variables of the service. */
  readonly settings: string
}

interface Mark extends Pick<ListedFile, 'bytes' | 'modifiedAtMs' | 'inode'> {
  readonly digest: string | undefined
  readonly holds: WrittenPlace['holds']
  readonly mention: Mention | undefined
}

/** Finds the stores among a tenant's files. It remembers a little of each file, to tell a rewrite from an append. */
export class StoreSearch {
  readonly #marks = new BoundedMap<string, Mark>(MARKS_MAX)

  /** Returns the kind of each store by its path. */
  async find(
    files: readonly WrittenFile[],
    sources: Sources,
  ): Promise<ReadonlyMap<string, NonNullable<WrittenPlace['holds']>>> {
    const markOf = (file: WrittenFile): Mark | undefined => this.#marks.get(file.at.join('/'))
    const changed = files
      .filter(file => markOf(file)?.modifiedAtMs !== file.modifiedAtMs)
      .sort((a, b) => rankOf(b) - rankOf(a) || b.modifiedAtMs - a.modifiedAtMs)
      .slice(0, READS_MAX)
    const unknown = changed.filter(file => file.isServed && mayBeMentioned(file.path) && !markOf(file)?.mention)
    const paths = unknown.map(({ path }) => path)
    const mentions = await findMentions(paths, sources)
    for (const file of changed) {
      const before = markOf(file)
      const mark = readMark(file, before, mentions.get(file.path) ?? before?.mention)
      if (mark !== undefined) this.#marks.setNewest(file.at.join('/'), mark)
    }
    return new Map(
      files.flatMap(file => {
        const holds = markOf(file)?.holds
        return holds === undefined ? [] : [[file.path, holds] as const]
      }),
    )
  }
}

function rankOf(file: WrittenFile): number {
  return Number(!isPicture(file.path)) + Number(mayBeMentioned(file.path)) + Number(isModified(file))
}

function isModified({ bornAtMs, modifiedAtMs }: ListedFile): boolean {
  return bornAtMs > 0 && modifiedAtMs - bornAtMs > WRITING_MS_MAX
}

function readMark(file: WrittenFile, before: Mark | undefined, mention: Mention | undefined): Mark | undefined {
  const { path, bytes, modifiedAtMs, inode, isServed } = file
  return readBelow(...file.at, descriptor => {
    const isDatabase = isDatabaseHead(readAt(descriptor, 0, DATABASE_HEAD_BYTES).toString('latin1'))
    const isRewritten =
      isServed &&
      before !== undefined &&
      before.bytes > 0 &&
      (before.inode !== inode || bytes <= before.bytes || digestEnds(descriptor, before.bytes) !== before.digest)
    const signs = { path, isDatabase, isRewritten, isModified: isModified(file), mention: mention ?? 'none' }
    const kind = judgeStore(signs)
    const holds = before?.holds ?? (isServed || kind === 'database' ? kind : undefined)
    return { bytes, modifiedAtMs, inode, digest: digestEnds(descriptor, bytes), holds, mention }
  })
}

function digestEnds(descriptor: number, bytes: number): string {
  const length = Math.min(bytes, END_BYTES)
  return hash('sha1', Buffer.concat([readAt(descriptor, 0, length), readAt(descriptor, bytes - length, length)]))
}

async function findMentions(paths: readonly string[], sources: Sources): Promise<ReadonlyMap<string, Mention>> {
  const mentions = new Map<string, Mention>(paths.map(path => [path, findMention(path, sources.settings)]))
  const files =
    paths.length === 0 ? [] : sources.files.filter(one => isCode(one.path) && one.bytes <= SOURCES_MAX.bytes)
  const nearest = files.sort((a, b) => a.path.split('/').length - b.path.split('/').length).slice(0, SOURCES_MAX.files)
  for (const [count, { path: source, bytes }] of nearest.entries()) {
    if (count % SOURCES_PER_TURN === 0) await nextTurn()
    const text = readBelow(sources.root, source, descriptor => readAt(descriptor, 0, bytes).toString()) ?? ''
    for (const [path, known] of mentions) {
      const mention = known === 'appends' ? known : findMention(path, text)
      if (mention !== 'none') mentions.set(path, mention)
    }
  }
  return mentions
}

/** An application may have closed a file to Waiter, which must not end the search. */
function readBelow<T>(root: string, path: string, use: (descriptor: number) => T): T | undefined {
  return unlessClosed(() => withFileBelow(root, path, use))
}

function readAt(descriptor: number, position: number, length: number): Buffer {
  const bytes = Buffer.alloc(length)
  return bytes.subarray(0, readSync(descriptor, bytes, 0, length, position))
}
