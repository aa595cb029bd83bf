import { readFile } from 'node:fs/promises'
import type { OutputChunk, OutputPage, OutputQuery } from '@waiter/schedulers'
import { parseJson } from '../../parse-json.ts'
import type { OutputArchive, Segment } from './output-archive.ts'

/** Reads the chunks after the reader's position, or the newest ones. It opens only the segments that it needs. */
export async function readArchive(archive: OutputArchive, source: string, query: OutputQuery): Promise<OutputPage> {
  const all = query.serviceIds.flatMap(id => archive.segmentsOf(id))
  const after = query.after?.[source] ?? 0
  // Chunks that are appended during this read are left for the next read.
  const end = all.reduce((highest, segment) => Math.max(highest, segment.last), after)
  const isWanted = ({ position, timeMs, instanceId }: OutputChunk): boolean =>
    position > after &&
    position <= end &&
    instanceId.endsWith(query.instance) &&
    (timeMs ?? 0) >= query.sinceMs &&
    (timeMs ?? 0) <= query.untilMs
  const direction = query.after === null ? -1 : 1
  const nearestOf = (segment: Segment): number => direction * (direction > 0 ? segment.first : segment.last)
  const segments = all
    .filter(segment => segment.last > after && segment.writtenAtMs >= query.sinceMs)
    .sort((a, b) => nearestOf(a) - nearestOf(b))
  let chunks: OutputChunk[] = []
  let limit = Number.POSITIVE_INFINITY
  for (const segment of segments) {
    // Stop only when a segment (archive file) lies entirely beyond the page. A full page is not enough, because
    // segments of different services overlap in time, so the next one may still hold chunks that belong in the page.
    if (nearestOf(segment) > limit) break
    chunks = chunks.concat((await readSegment(archive, segment)).filter(isWanted))
    chunks.sort((a, b) => direction * (a.position - b.position))
    const [firstDropped] = chunks.splice(countWithinLimits(chunks, query))
    if (firstDropped !== undefined) limit = Math.min(limit, direction * firstDropped.position)
  }
  return { source, chunks: direction > 0 ? chunks : chunks.reverse(), end, isCut: Number.isFinite(limit) }
}

function countWithinLimits(chunks: readonly OutputChunk[], { linesMax, charsMax }: OutputQuery): number {
  let lines = 0
  let chars = 0
  for (const [count, { text, instanceId }] of chunks.entries()) {
    if (lines >= linesMax || chars >= charsMax) return count
    lines += text.split('\n').length
    chars += text.length + instanceId.length
  }
  return chunks.length
}

/** Reads a segment, skipping lines that a crash left incomplete. */
async function readSegment(archive: OutputArchive, segment: Segment): Promise<OutputChunk[]> {
  const text = await readFile(archive.pathOf(segment), 'utf8').catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return ''
    throw new Error(`a file is unreadable (${error.code})`, { cause: error })
  })
  return text.split('\n').flatMap(line => {
    const chunk = parseJson(line) as OutputChunk | undefined
    const isWhole = typeof chunk?.text === 'string' && typeof chunk.instanceId === 'string'
    return isWhole ? [{ ...chunk, serviceId: segment.serviceId }] : []
  })
}
