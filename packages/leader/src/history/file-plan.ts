/** Decides, from their names alone, which history files count and which are merged. Files never change. */
import { HOUR_MS, MINUTE_MS, type Millis } from '@waiter/base'
import { floorTo, INTERVAL_MS } from './row.ts'

export const HISTORY_LIMITS: { readonly days: number; readonly bytes: number; readonly files: number } = {
  days: 7,
  /** The size of all files together. The oldest ones are dropped first. */
  bytes: 512 * 1024 * 1024,
  /** A week has about 100 files, and each change of leader adds one or two. */
  files: 2_000,
}

/**
 * A time without files ages the earlier files by at most this much. A wall clock that jumps ahead looks like such a
 * pause, and must not expire the history.
 */
const PAUSE_MS_MAX = 6 * HOUR_MS

/** A file of a level covers at most `spanMs`, in rows of `stepMs`. It is made `afterMs` after the end of that span. */
export const LEVELS: readonly { readonly spanMs: number; readonly stepMs: number; readonly afterMs: number }[] = [
  { spanMs: INTERVAL_MS, stepMs: INTERVAL_MS, afterMs: 0 },
  { spanMs: 5 * MINUTE_MS, stepMs: INTERVAL_MS, afterMs: 0 },
  { spanMs: HOUR_MS, stepMs: MINUTE_MS, afterMs: HOUR_MS },
  { spanMs: 6 * HOUR_MS, stepMs: 30 * MINUTE_MS, afterMs: 24 * HOUR_MS },
]

/**
 * The part of the history that a file has. The files of different writers have different requests, even if their times
 * overlap. Files of one writer overlap only if one was merged from the other.
 */
export interface Coverage {
  /** Names one leader's term, and changes when its clock is set back. */
  readonly writer: string
  readonly fromMs: Millis
  readonly toMs: Millis
  readonly level: number
}

export interface HistoryFile extends Coverage {
  readonly name: string
  readonly bytes: number
}

export interface Merge extends Coverage {
  readonly sources: readonly HistoryFile[]
}

/** The extension is the version of the format. Files of other versions are left alone. */
const NAME = /^(\d+)-(\d+)-(\w+)-([0-3])-(\d+)\.v1$/

export function nameOf({ fromMs, toMs, writer, level }: Coverage, bytes: number): string {
  return `${fromMs / 1_000}-${toMs / 1_000}-${writer}-${level}-${bytes}.v1`
}

export function parseNames(names: Iterable<string>): HistoryFile[] {
  return [...names].flatMap(name => {
    const [, from, to, writer, level, bytes] = NAME.exec(name) ?? []
    if (writer === undefined) return []
    const [fromMs, toMs] = [Number(from) * 1_000, Number(to) * 1_000]
    return { name, writer, fromMs, toMs, level: Number(level), bytes: Number(bytes) }
  })
}

/**
 * Returns the files that make up the history, oldest first. No request is in two of them, so a crash between a merge
 * and the removal of its sources counts nothing twice.
 *
 * @param isDiskFull lets pauses count in full, because otherwise a history that cannot be written would never shrink
 */
export function chooseKept(files: readonly HistoryFile[], nowMs: Millis, isDiskFull = false): HistoryFile[] {
  const ages = computeAges(files, nowMs)
  const widestFirst = files
    .filter(file => (isDiskFull ? nowMs - file.toMs : ages.get(file)!) < HISTORY_LIMITS.days * 24 * HOUR_MS)
    .sort((a, b) => b.toMs - b.fromMs - (a.toMs - a.fromMs) || b.level - a.level || (a.name < b.name ? -1 : 1))
  const distinct: HistoryFile[] = []
  for (const ofWriter of Map.groupBy(widestFirst, ({ writer }) => writer).values()) {
    const chosen: HistoryFile[] = []
    for (const file of ofWriter)
      if (!chosen.some(({ fromMs, toMs }) => fromMs < file.toMs && file.fromMs < toMs)) chosen.push(file)
    distinct.push(...chosen)
  }
  let bytes = 0
  return distinct
    .sort((a, b) => b.toMs - a.toMs || (a.name < b.name ? -1 : 1))
    .slice(0, HISTORY_LIMITS.files)
    .filter(file => {
      bytes += file.bytes
      return bytes <= HISTORY_LIMITS.bytes
    })
    .reverse()
}

/** Returns the merges that are due. @param kept the result of `chooseKept` */
export function planMerges(kept: readonly HistoryFile[], nowMs: Millis): Merge[] {
  const ages = computeAges(kept, nowMs)
  const levelOf = (file: HistoryFile): number => {
    const reachedMs = file.toMs + ages.get(file)!
    return Math.max(
      file.level,
      LEVELS.findLastIndex(({ spanMs, afterMs }) => floorTo(file.fromMs, spanMs) + spanMs + afterMs <= reachedMs),
    )
  }
  const groups = Map.groupBy(kept, file => {
    const level = levelOf(file)
    return `${file.writer} ${level} ${floorTo(file.fromMs, LEVELS[level]!.spanMs)}`
  })
  return [...groups.values()].flatMap(sources => {
    const first = sources[0]!
    const level = levelOf(first)
    if (sources.length === 1 && first.level === level) return []
    return { writer: first.writer, fromMs: first.fromMs, toMs: sources.at(-1)!.toMs, level, sources }
  })
}

/** Returns the time since the end of each file, without the part of each pause that exceeds `PAUSE_MS_MAX`. */
function computeAges(files: readonly HistoryFile[], nowMs: Millis): Map<HistoryFile, number> {
  const ages = new Map<HistoryFile, number>()
  let [pauseEndMs, skippedMs] = [nowMs, 0]
  for (const file of files.toSorted((a, b) => b.toMs - a.toMs)) {
    skippedMs += Math.max(0, pauseEndMs - file.toMs - PAUSE_MS_MAX)
    pauseEndMs = Math.min(pauseEndMs, file.fromMs)
    ages.set(file, nowMs - file.toMs - skippedMs)
  }
  return ages
}
