import { hash } from 'node:crypto'
import { appendFileSync, existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { rm, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { type Millis, orderByShare, type ServiceId } from '@waiter/base'
import type { OutputChunk } from '@waiter/schedulers'

/** The size limit of a segment. It is small, because readers parse a whole segment at once. */
const SEGMENT_BYTES_MAX = 256 * 1024
/**
 * The largest fraction of a service's output retention limits that one archive file (segment) may cover. Old output is
 * deleted a whole file at a time, so larger files would lose too much at once.
 */
const SEGMENT_SHARE = 1 / 4
/** The limit on the number of segments, because each one has an entry in memory. */
export const SEGMENTS_MAX = 50_000
const SEGMENT_NAME = /^(.+)\.([0-9a-z]{1,11})\.jsonl$/
/** An empty file whose name has the id of a service and a hash of its owner. The log outlives the service's record. */
const OWNER_NAME = /^(.+)\.([0-9a-f]{16})\.owner$/
/**
 * Archived output chunks have increasing sequence numbers (positions), which start at the current time in microseconds.
 * If the clock was set back, they start this far past the first position of the newest archive file instead.
 */
const POSITION_GAP = 1_000_000

export interface OutputRetention {
  readonly ageMsMax: number
  readonly serviceBytesMax: number
  readonly hostBytesMax: number
}

/** One file of the archive: chunks of one service, as lines of JSON. */
export interface Segment {
  readonly serviceId: ServiceId
  readonly first: number
  /** The upper bound on the positions of the segment's chunks. */
  last: number
  bytes: number
  /**
   * The time of the last write. For a file left by an earlier process, it is infinite until the file is first checked.
   */
  writtenAtMs: Millis
  /**
   * The time after which no more output is appended to this file. Zero if the file's last line may be incomplete, so
   * that nothing is appended to a broken line.
   */
  openUntilMs: Millis
}

/** Keeps the output of a host's instances in files, within limits of age and size, and with a share for each owner. */
export class OutputArchive {
  readonly #directory: string
  readonly #retention: OutputRetention
  readonly #wallMs: () => Millis
  /** The segments of each service, oldest first. */
  readonly #segments = new Map<ServiceId, Segment[]>()
  /** The hash of each service's owner. Releases before 0.4.0 noted none, so their logs share as those of one owner. */
  readonly #owners = new Map<ServiceId, string>()
  #position: number
  #bytesSincePrune = 0

  constructor(directory: string, retention: OutputRetention, wallMs: () => Millis) {
    this.#directory = directory
    this.#retention = retention
    this.#wallMs = wallMs
    const names = existsSync(directory) ? readdirSync(directory) : []
    for (const name of names) {
      const [, serviceId, owner = ''] = OWNER_NAME.exec(name) ?? []
      if (serviceId !== undefined) this.#owners.set(serviceId, owner)
    }
    const found = names
      .flatMap(name => {
        const [, serviceId, first = ''] = SEGMENT_NAME.exec(name) ?? []
        return serviceId === undefined ? [] : [{ serviceId, first: Number.parseInt(first, 36) }]
      })
      .sort((a, b) => a.first - b.first)
    this.#position = Math.max(Math.floor(wallMs() * 1000), (found.at(-1)?.first ?? 0) + POSITION_GAP)
    for (const { serviceId, first } of found) this.#addSegment(serviceId, first)
  }

  /** Whether enough was written that the size limits need a check. */
  get hasGrown(): boolean {
    return (
      this.#bytesSincePrune >= Math.min(this.#retention.serviceBytesMax, this.#retention.hostBytesMax) * SEGMENT_SHARE
    )
  }

  segmentsOf(serviceId: ServiceId): readonly Segment[] {
    return this.#segments.get(serviceId) ?? []
  }

  pathOf({ serviceId, first }: Segment): string {
    return join(this.#directory, `${serviceId}.${first.toString(36)}.jsonl`)
  }

  append({ serviceId, ...chunk }: Omit<OutputChunk, 'position'>, owner: string): void {
    const position = ++this.#position
    const line = Buffer.from(`${JSON.stringify({ position, ...chunk })}\n`)
    const segment = this.#openSegment(serviceId)
    segment.last = position
    segment.writtenAtMs = this.#wallMs()
    try {
      appendFileSync(this.pathOf(segment), line, { mode: 0o600 })
    } catch (error) {
      segment.openUntilMs = 0
      throw error
    }
    segment.bytes += line.length
    this.#bytesSincePrune += line.length
    if (!this.#owners.has(serviceId)) this.#noteOwner(serviceId, owner)
  }

  /** Removes segments until all limits hold: the oldest of the owners who have the most. */
  async prune(isStopped: () => boolean): Promise<void> {
    this.#bytesSincePrune = 0
    for (const segment of [...this.#segments.values()].flat()) {
      if (Number.isFinite(segment.writtenAtMs)) continue
      const stats = await stat(this.pathOf(segment)).catch(() => undefined)
      if (isStopped()) return
      segment.bytes = stats?.size ?? 0
      segment.writtenAtMs = stats?.mtimeMs ?? 0
    }
    const surplus = this.#findSurplus()
    for (const serviceId of new Set(Array.from(surplus, segment => segment.serviceId))) {
      const kept = this.segmentsOf(serviceId).filter(segment => !surplus.has(segment))
      if (kept.length === 0) this.#segments.delete(serviceId)
      else this.#segments.set(serviceId, kept)
    }
    for (const [serviceId, owner] of this.#owners) {
      if (this.#segments.has(serviceId)) continue
      rmSync(this.#pathOfOwner(serviceId, owner), { force: true })
      this.#owners.delete(serviceId)
    }
    for (const segment of surplus) await rm(this.pathOf(segment), { force: true })
  }

  #noteOwner(serviceId: ServiceId, name: string): void {
    const owner = hash('sha256', name, 'buffer').toString('hex', 0, 8)
    try {
      writeFileSync(this.#pathOfOwner(serviceId, owner), '', { mode: 0o600 })
      this.#owners.set(serviceId, owner)
    } catch {
      // The output is stored, and the next chunk brings another attempt.
    }
  }

  #pathOfOwner(serviceId: ServiceId, owner: string): string {
    return join(this.#directory, `${serviceId}.${owner}.owner`)
  }

  #findSurplus(): ReadonlySet<Segment> {
    const { ageMsMax, serviceBytesMax, hostBytesMax } = this.#retention
    const oldestMs = this.#wallMs() - ageMsMax
    const services = [...this.#segments.values()]
    const candidates = services
      .flatMap(segments => keepFirst(segments.toReversed(), serviceBytesMax))
      .filter(segment => segment.writtenAtMs >= oldestMs && segment.bytes > 0)
      .sort((a, b) => b.writtenAtMs - a.writtenAtMs)
    const ownerOf = ({ serviceId }: Segment): string => this.#owners.get(serviceId) ?? ''
    const byShare = orderByShare(candidates, ownerOf, ({ bytes }) => bytes)
    const fitting = keepFirst(byShare, hostBytesMax)
    const kept = new Set(orderByShare(fitting, ownerOf).slice(0, SEGMENTS_MAX))
    return new Set(services.flat().filter(segment => !kept.has(segment)))
  }

  #openSegment(serviceId: ServiceId): Segment {
    const { ageMsMax, serviceBytesMax, hostBytesMax } = this.#retention
    const bytesMax = Math.min(SEGMENT_BYTES_MAX, Math.min(serviceBytesMax, hostBytesMax) * SEGMENT_SHARE)
    const newest = this.segmentsOf(serviceId).at(-1)
    if (newest !== undefined && newest.bytes < bytesMax && this.#wallMs() < newest.openUntilMs) return newest
    // Create the directory here, not in the constructor, so that a full disk does not prevent the scheduler from
    // starting.
    mkdirSync(this.#directory, { recursive: true, mode: 0o700 })
    const segment = this.#addSegment(serviceId, this.#position)
    segment.openUntilMs = this.#wallMs() + ageMsMax * SEGMENT_SHARE
    return segment
  }

  #addSegment(serviceId: ServiceId, first: number): Segment {
    const segments = this.segmentsOf(serviceId)
    const previous = segments.at(-1)
    if (previous !== undefined) previous.last = Math.min(previous.last, first - 1)
    const segment = {
      serviceId,
      first,
      last: this.#position,
      bytes: 0,
      writtenAtMs: Number.POSITIVE_INFINITY,
      openUntilMs: 0,
    }
    // `push` would reserve room for 17 segments, and most services have one.
    this.#segments.set(serviceId, segments.concat(segment))
    return segment
  }
}

function keepFirst(segments: readonly Segment[], bytesMax: number): readonly Segment[] {
  let bytes = 0
  return segments.filter(segment => {
    bytes += segment.bytes
    return bytes <= bytesMax
  })
}
