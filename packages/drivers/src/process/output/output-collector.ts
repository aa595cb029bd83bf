import { randomBytes } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import {
  alignPause,
  type CancelTimer,
  type Clock,
  type InstanceId,
  type Logger,
  OwnerShares,
  type ServiceId,
} from '@waiter/base'
import { replaceFile } from '@waiter/base/node'
import type { InstanceRecord, OutputChunk, OutputPage, OutputQuery } from '@waiter/schedulers'
import type { ServiceDefinition } from '@waiter/services'
import type { OutputReader } from '../rotate-output.ts'
import { OUTPUT_NAMES } from '../spawn/spawn-shell.ts'
import { STATE_FILE } from '../state-files.ts'
import { OutputArchive, type OutputRetention } from './output-archive.ts'
import { BACKLOG_BYTES_MAX, OutputTail, PIECE_BYTES_MAX } from './output-tail.ts'
import { readArchive } from './read-archive.ts'

const ROUND_MS = 1_000
/**
 * The delay before collecting instance output again if the previous pass left some of it unread. A full backlog takes
 * one round to copy, so the pause between two rounds loses nothing of a rate that can be copied.
 */
const CATCH_UP_MS = (ROUND_MS * PIECE_BYTES_MAX) / BACKLOG_BYTES_MAX
/** The limit on instances read per round. Any others wait for a later round, which bounds the cost of a round. */
const INSTANCES_PER_ROUND = 50
/** A full backlog has at most this many pieces. A piece ends at a line feed, so it may be shorter than its limit. */
const PIECES_MAX = (2 * BACKLOG_BYTES_MAX) / PIECE_BYTES_MAX
const PRUNE_EVERY_MS = 600_000
/** Limits the rate of warnings, because a full disk fails every write. */
const WARN_EVERY_MS = 60_000

export interface OutputSettings extends OutputRetention {
  /** Receives a copy of every archived chunk. It must not block. */
  readonly forward?: (chunk: Omit<OutputChunk, 'position'>, definition: ServiceDefinition) => void
}

export interface OutputCollectorOptions extends OutputSettings {
  readonly directory: string
  readonly clock: Clock
  readonly log: Logger
  /** Whether this scheduler still owns the data directory. False once another Waiter process has taken it over. */
  isOwner(): boolean
}

interface FollowedFile {
  readonly stream: OutputChunk['stream']
  readonly tail: OutputTail
  /** The bytes that the archive could not take. The log reports them as soon as it can be written. */
  unwrittenBytes: number
}

interface Followed {
  readonly serviceId: ServiceId
  readonly instanceId: InstanceId
  readonly definition: ServiceDefinition
  readonly tails: readonly FollowedFile[]
  /** Set while a rotation changes the offsets of a file. It holds the instance's record if that ends meanwhile. */
  pause?: { ended?: InstanceRecord } | undefined
}

/** An ended instance whose last output is too long for one turn of the event loop, and the steps that remain. */
interface Ending {
  readonly followed: Followed
  readonly steps: Generator<void>
  readonly done: Promise<void>
}

/**
 * How far each instance's output files have been archived, so that Waiter can resume after a restart. The offsets are
 * saved after the output itself, so a crash may archive some lines twice.
 */
interface Progress {
  readonly source: string
  readonly offsets: Readonly<Record<InstanceId, readonly number[]>>
}

/**
 * Copies the output files of instances into the archive, and adds the time. Instances write to files, not to pipes, because
 * they keep running while Waiter restarts.
 */
export class OutputCollector {
  readonly #options: OutputCollectorOptions
  readonly #archive: OutputArchive
  readonly #progressPath: string
  readonly #progress: Progress
  /** The instances whose output is collected, in round-robin order. */
  readonly #followed = new Map<InstanceId, Followed>()
  /** Instances with unread output. They get priority, regardless of how many other instances there are. */
  readonly #behind = new Set<Followed>()
  /** The output that each owner has had copied lately. The owner with the least goes first. */
  readonly #copied = new OwnerShares(BACKLOG_BYTES_MAX)
  #copiedSinceMs = 0
  readonly #endings = new Map<InstanceId, Ending>()
  #lastEnding: Promise<void> = Promise.resolve()
  #cancelTimer: CancelTimer
  #isRoundCut = false
  #isUnsaved = false
  #isStopped = false
  #pruneAtMs = 0
  #warnAtMs = 0

  constructor(options: OutputCollectorOptions) {
    const { directory, clock } = options
    this.#options = options
    this.#archive = new OutputArchive(directory, options, () => clock.wallMs())
    this.#progressPath = join(directory, 'progress.json')
    this.#progress = readProgress(this.#progressPath)
    this.#cancelTimer = this.#scheduleRound()
  }

  follow(definition: ServiceDefinition, instanceId: InstanceId, sandbox: string): void {
    const offsets = this.#progress.offsets[instanceId]
    const tails = OUTPUT_NAMES.map((stream, index) => ({
      stream,
      tail: new OutputTail(join(sandbox, stream), offsets?.[index] ?? 0),
      unwrittenBytes: 0,
    }))
    this.#followed.set(instanceId, { serviceId: definition.id, instanceId, definition, tails })
  }

  /** Archives the last lines of an instance, and why it ended. Its files may be removed as soon as this returns. */
  finish(record: InstanceRecord): void {
    const { instanceId } = record
    const followed = this.#followed.get(instanceId)
    if (followed === undefined || !this.#options.isOwner()) return
    if (followed.pause !== undefined) {
      followed.pause.ended = record
      return
    }
    this.#followed.delete(instanceId)
    this.#behind.delete(followed)
    const steps = this.#archiveEnd(followed, record)
    if (steps.next().done) return
    this.#lastEnding = this.#lastEnding.then(async () => {
      do await setImmediate()
      while (this.#options.isOwner() && !steps.next().done)
      steps.return(undefined)
      this.#endings.delete(instanceId)
    })
    this.#endings.set(instanceId, { followed, steps, done: this.#lastEnding })
  }

  /** Adds a line of Waiter's own to the log of an instance that has ended. */
  note(definition: ServiceDefinition, instanceId: InstanceId, text: string): void {
    const ended = { serviceId: definition.id, instanceId, definition, tails: [] }
    if (this.#options.isOwner()) this.#emit(ended, 'waiter', text, Math.floor(this.#options.clock.wallMs()))
  }

  /** Yields between two pieces of a file. The file that was written last comes last, because it may say why. */
  *#archiveEnd(followed: Followed, { state, message }: InstanceRecord): Generator<void> {
    const unread = followed.tails.flatMap(file => {
      const writtenMs = this.#attempt(() => file.tail.hold())
      return writtenMs === undefined ? [] : [{ file, writtenMs }]
    })
    try {
      for (const { file } of unread.sort((a, b) => a.writtenMs - b.writtenMs))
        yield* this.#collectRest(followed, [file])
    } finally {
      for (const { file } of unread) this.#attempt(() => file.tail.release())
    }
    for (const file of followed.tails) this.#reportUnwritten(followed, file)
    const text = `Instance ${state === 'failed' ? 'failed' : 'stopped'}: ${message ?? 'no reason is known'}`
    this.#emit(followed, 'waiter', text, Math.floor(this.#options.clock.wallMs()))
  }

  /** Archives all that these files have, and yields whenever a further piece follows. */
  *#collectRest(followed: Followed, files: readonly FollowedFile[]): Generator<void> {
    for (let left = PIECES_MAX; left > 0 && this.#collect(followed, true, files).hasMore; left--) yield
  }

  /** Returns the steps with which a rotation lets the collector archive or count all that it removes from a file. */
  readerOf(instanceId: InstanceId, name: string): OutputReader | undefined {
    const followed = this.#followed.get(instanceId) ?? this.#endings.get(instanceId)?.followed
    const file = followed?.tails.find(({ stream }) => stream === name)
    if (followed === undefined || file === undefined) return undefined
    const { tail } = file
    const isFollowed = (): boolean => this.#followed.has(instanceId) && this.#options.isOwner()
    return {
      pauseAfter: async offset => {
        for (let before = -1; isFollowed() && before < tail.offset && tail.offset < offset; await setImmediate()) {
          before = tail.offset
          this.#collect(followed, false)
        }
        followed.pause = {}
        // The last output of an ended instance is read by its offsets, too.
        await this.#endings.get(instanceId)?.done
      },
      readRest: () => {
        if (isFollowed()) Array.from(this.#collectRest(followed, followed.tails))
      },
      resume: removedBytes => {
        const ended = followed.pause?.ended
        followed.pause = undefined
        if (!isFollowed()) return
        this.#reportSkipped(followed, file, tail.shift(removedBytes), Math.floor(this.#options.clock.wallMs()))
        if (ended !== undefined) this.finish(ended)
        this.#attempt(() => this.#saveProgress())
      },
    }
  }

  async read(query: OutputQuery): Promise<OutputPage> {
    const ids = new Set(query.serviceIds)
    this.#collectAll([...this.#followed.values()].filter(({ serviceId }) => ids.has(serviceId)))
    for (const { followed, done } of [...this.#endings.values()]) if (ids.has(followed.serviceId)) await done
    return await readArchive(this.#archive, this.#progress.source, query)
  }

  /** @param isOwner tells whether the data directory may still be written, so that ended instances lose no output */
  stop(isOwner: () => boolean): void {
    this.#isStopped = true
    this.#cancelTimer()
    for (const { steps } of this.#endings.values()) if (isOwner()) Array.from(steps)
  }

  #scheduleRound(): CancelTimer {
    const { clock } = this.#options
    // Moving a round to a beat can lengthen its pause, in which an instance could overrun its backlog.
    const pauseMs = this.#followed.size === 0 ? alignPause(clock, ROUND_MS) : ROUND_MS
    const isBehind = this.#isRoundCut || this.#behind.size > 0
    return clock.schedule(isBehind ? CATCH_UP_MS : pauseMs, () => void this.#runRound())
  }

  async #runRound(): Promise<void> {
    this.#isRoundCut = false
    this.#collectAll(
      [...this.#followed.values()].filter((one, place) => place < INSTANCES_PER_ROUND || this.#behind.has(one)),
    )
    const nowMs = this.#options.clock.nowMs()
    if ((this.#archive.hasGrown || nowMs >= this.#pruneAtMs) && this.#options.isOwner()) {
      this.#pruneAtMs = nowMs + PRUNE_EVERY_MS
      await this.#archive.prune(() => this.#isStopped).catch(error => this.#warn(error))
    }
    if (!this.#isStopped) this.#cancelTimer = this.#scheduleRound()
  }

  #collectAll(instances: readonly Followed[]): void {
    if (instances.length === 0 || !this.#options.isOwner()) return
    const nowMs = this.#options.clock.nowMs()
    if (nowMs >= this.#copiedSinceMs + ROUND_MS) {
      this.#copied.clear()
      this.#copiedSinceMs = nowMs
    }
    const copiedFor = (followed: Followed): number => this.#copied.heldBy(ownerOf(followed))
    let chars = 0
    for (const followed of instances.toSorted((a, b) => copiedFor(a) - copiedFor(b))) {
      if (followed.pause !== undefined) continue
      // A piece ends at a line feed, so a full one is a little shorter than its limit.
      if (chars >= PIECE_BYTES_MAX / 2) {
        this.#isRoundCut = true
        break
      }
      const collected = this.#collect(followed, false).chars
      chars += collected
      this.#copied.take(ownerOf(followed), collected)
      this.#followed.delete(followed.instanceId)
      this.#followed.set(followed.instanceId, followed)
    }
    if (this.#isUnsaved) this.#attempt(() => this.#saveProgress())
  }

  /** Archives one piece of each file's new output. Returns the number of characters copied, and whether more follow. */
  #collect(followed: Followed, isLast: boolean, files = followed.tails): { chars: number; hasMore: boolean } {
    const news = files.flatMap(file => {
      const output = this.#attempt(() => file.tail.read(this.#options.clock.wallMs(), isLast))
      return output === undefined ? [] : [{ ...output, file }]
    })
    let chars = 0
    const hasMore = news.some(one => one.hasMore)
    if (hasMore && !isLast) this.#behind.add(followed)
    else this.#behind.delete(followed)
    for (const file of followed.tails) this.#reportUnwritten(followed, file)
    for (const { file, pieces, timeMs, skippedBytes } of news.sort((a, b) => a.timeMs - b.timeMs)) {
      this.#reportSkipped(followed, file, skippedBytes, timeMs)
      for (const { text, bytes } of pieces) {
        if (!this.#emit(followed, file.stream, text, timeMs)) file.unwrittenBytes += bytes
        chars += text.length
      }
    }
    return { chars, hasMore }
  }

  #reportSkipped(followed: Followed, file: FollowedFile, bytes: number, timeMs: number): void {
    const text = `Skipped ${bytes} bytes of ${file.stream}: too much output at once`
    if (bytes > 0 && !this.#emit(followed, 'waiter', text, timeMs)) file.unwrittenBytes += bytes
  }

  /** The report is not forwarded, because a collector has received what the archive could not take. */
  #reportUnwritten(followed: Followed, file: FollowedFile): void {
    const { serviceId, instanceId } = followed
    if (file.unwrittenBytes === 0) return
    const text = `Skipped ${file.unwrittenBytes} bytes of ${file.stream}: the log could not be written`
    const timeMs = Math.floor(this.#options.clock.wallMs())
    if (this.#append(followed, { timeMs, serviceId, instanceId, stream: 'waiter', text })) file.unwrittenBytes = 0
  }

  /** Archives and forwards a chunk. Returns false if the archive could not take it. */
  #emit(followed: Followed, stream: OutputChunk['stream'], text: string, timeMs: number): boolean {
    const { definition, instanceId } = followed
    const chunk = { timeMs, serviceId: definition.id, instanceId, stream, text }
    this.#isUnsaved = true
    const isArchived = this.#append(followed, chunk)
    this.#attempt(() => this.#options.forward?.(chunk, definition))
    return isArchived
  }

  #append(followed: Followed, chunk: Omit<OutputChunk, 'position'>): boolean {
    try {
      this.#archive.append(chunk, ownerOf(followed))
      return true
    } catch (error) {
      this.#warn(error)
      return false
    }
  }

  #saveProgress(): void {
    const offsets = Array.from(this.#followed, ([id, { tails }]) => [id, tails.map(({ tail }) => tail.offset)])
    const progress: Progress = { source: this.#progress.source, offsets: Object.fromEntries(offsets) }
    replaceFile(this.#progressPath, JSON.stringify(progress), STATE_FILE)
    this.#isUnsaved = false
  }

  /** Runs `work` and logs any error, because a logging problem must not prevent instances from starting or stopping. */
  #attempt<Value>(work: () => Value): Value | undefined {
    try {
      return work()
    } catch (error) {
      this.#warn(error)
      return undefined
    }
  }

  #warn(error: unknown): void {
    const { clock, log, directory } = this.#options
    if (clock.nowMs() < this.#warnAtMs) return
    this.#warnAtMs = clock.nowMs() + WARN_EVERY_MS
    log.warn({ err: error, directory }, 'cannot archive the output of instances; check free space and permissions')
  }
}

function ownerOf({ definition }: Followed): string {
  return definition.effective['run-as-user']
}

function readProgress(path: string): Progress {
  try {
    const { source, offsets } = JSON.parse(readFileSync(path, 'utf8')) as Progress
    if (typeof source === 'string' && Object.values(offsets).flat().every(Number.isSafeInteger))
      return { source, offsets }
  } catch {
    // The progress file is missing or corrupt, so the output of running instances is read from the beginning.
  }
  return { source: randomBytes(4).toString('hex'), offsets: {} }
}
