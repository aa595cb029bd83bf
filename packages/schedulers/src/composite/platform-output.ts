import { hash } from 'node:crypto'
import { WaiterError } from '@waiter/base'
import { type OutputAnswer, type OutputPage, type OutputQuery, readOrWarn } from '../output/output.ts'
import { findLineStart, splitLines } from '../output/split-lines.ts'
import type { OutputSource, Scheduler } from '../scheduler.ts'

/** The limit on instances read per query, because each costs up to four calls to its platform. */
export const PLATFORM_INSTANCES_MAX = 16
const STREAMS = ['stdout', 'stderr'] as const

type LogReader = Pick<Scheduler, 'readLog' | 'listKeptOutput' | 'removePlatformLines'>

/**
 * Reads instance output from a remote platform such as Kubernetes. The lines have no timestamps, so the query's time
 * range only selects which instances are read, not which of their lines.
 */
export async function readPlatformOutput(
  driver: LogReader,
  records: readonly OutputSource[],
  query: OutputQuery,
): Promise<readonly OutputAnswer[]> {
  const endOf = (record: OutputSource): number => record.endedAtMs ?? Number.MAX_SAFE_INTEGER
  const all = [...(driver.listKeptOutput?.(query.serviceIds) ?? []), ...records]
  const wanted = [...new Map(all.map(record => [record.instanceId, record])).values()]
    .filter(record => record.instanceId.endsWith(query.instance))
    .filter(record => record.startedAtMs <= query.untilMs && endOf(record) >= query.sinceMs)
    .sort((a, b) => endOf(a) - endOf(b) || a.startedAtMs - b.startedAtMs)
  const answers = await Promise.all(
    wanted.slice(-PLATFORM_INSTANCES_MAX).map(record =>
      readOrWarn(`instance ${record.instanceId}`, () =>
        Promise.all(STREAMS.map(stream => readStream(driver, record, stream, query))).catch(error => {
          // Platforms delete the logs of ended instances. That is an error only if the user named the instance.
          const isGone = error instanceof WaiterError && error.code === 'WTR_NO_SUCH_INSTANCE'
          if (isGone && record.endedAtMs !== null && query.instance === '') return []
          throw error
        }),
      ),
    ),
  )
  if (wanted.length > PLATFORM_INSTANCES_MAX)
    answers.push([{ warning: `Only the newest ${PLATFORM_INSTANCES_MAX} instances are shown. Ask for others by id.` }])
  return answers.flat()
}

async function readStream(
  driver: LogReader,
  record: OutputSource,
  stream: (typeof STREAMS)[number],
  { after, charsMax: length }: OutputQuery,
): Promise<OutputPage> {
  const { serviceId, instanceId } = record
  const source = hash('sha256', `${instanceId} ${stream}`).slice(0, 8)
  const expected = after?.[source] ?? 0
  const first = await driver.readLog(record, stream, { offset: expected, length })
  // Positions count from the start of the whole file, also if only its end is left.
  const { dropped = 0 } = first
  // A file that has become shorter was rotated.
  const next = dropped + first.size < expected ? 0 : Math.max(0, expected - dropped)
  const offset = after === null ? Math.max(0, first.size - length) : next
  const { content, size } = offset === expected ? first : await driver.readLog(record, stream, { offset, length })
  const bytes = Buffer.from(content)
  const hasOlder = after === null && offset > 0
  const hasNewer = offset + bytes.length < size
  const pieces = [...splitLines(bytes, hasOlder ? findLineStart(bytes) : 0, record.endedAtMs !== null && !hasNewer)]
  const chunks = pieces.flatMap(({ text, end }) => {
    const kept = (stream === 'stderr' ? driver.removePlatformLines?.(`${text}\n`) : undefined) ?? `${text}\n`
    if (kept === '') return []
    return { position: dropped + offset + end, timeMs: null, serviceId, instanceId, stream, text: kept.slice(0, -1) }
  })
  const end = dropped + offset + (pieces.at(-1)?.end ?? 0)
  return { source, chunks, end, isCut: hasOlder || (hasNewer && chunks.length > 0) }
}
