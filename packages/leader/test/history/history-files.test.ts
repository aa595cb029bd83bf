import t from 'tap'
import { ByteReader, ByteWriter } from '../../src/history/bytes.ts'
import { DEMAND_LIMITS, DemandSeries } from '../../src/history/demand-series.ts'
import { chooseKept, HISTORY_LIMITS, parseNames } from '../../src/history/file-plan.ts'
import { addSpan, emptyRow, type Row, readRows, writeRow } from '../../src/history/row.ts'
import { DamagedFile, readSegment, SegmentBuilder } from '../../src/history/segment.ts'

const NOW_MS = 1_000_000_000

t.test('the files that count are chosen by their names', async t => {
  const large = HISTORY_LIMITS.bytes
  const cases: readonly (readonly [why: string, kept: readonly string[], dropped: readonly string[]])[] = [
    ['a merged file replaces its sources', ['999000-999020-1_0-1-9.v1'], ['999010-999020-1_0-0-9.v1']],
    ['also if it has a single one', ['999000-999010-1_0-1-9.v1'], ['999000-999010-1_0-0-9.v1']],
    ['the more complete merge wins', ['999000-999300-1_0-1-9.v1'], ['999000-999100-1_0-2-9.v1']],
    ['two leaders add up', ['999000-999010-1_0-0-9.v1', '999000-999020-2_0-1-9.v1'], []],
    ['a week is the limit', ['395200-395210-1_0-3-9.v1', '395210-999000-1_0-3-9.v1'], ['395190-395200-1_0-3-9.v1']],
    ['a pause counts as six hours', ['100000-100010-1_0-3-9.v1', '999000-999010-1_0-0-9.v1'], []],
    ['the oldest gives way', [`999010-999020-1_0-0-${large}.v1`], ['999000-999010-1_0-0-9.v1']],
  ]
  for (const [why, kept, dropped] of cases)
    t.strictSame(
      chooseKept(parseNames([...dropped, ...kept]), NOW_MS).map(({ name }) => name),
      kept,
      why,
    )
  t.strictSame(chooseKept(parseNames(['100000-100010-1_0-3-9.v1']), NOW_MS, true), [], 'but not on a full disk')
  t.strictSame(parseNames(['999000-999010-1_0-0-9.v2', 'notes.txt']), [], 'other files are left alone')
})

function createRow(): Row {
  const row = Object.assign(emptyRow(NOW_MS), { requests: 300, memMbMs: 2 ** 40, startMs: 1 })
  row.latencies.push(0, 0, 200, 0, 100)
  row.arrivals.push(0, 300)
  addSpan(row, { fromMs: NOW_MS - 86_400_000, toMs: NOW_MS + 5, peak: 2, instanceMs: 1_000 })
  return row
}

async function createFile(): Promise<Buffer> {
  const builder = new SegmentBuilder()
  writeRow(createRow(), builder.rowsOf('{"serviceId":"s","tokens":[["a",1]]}'))
  return await builder.build(() => undefined)
}

t.test('version 1 of the format stays as it is', async t => {
  const file = await createFile()
  t.equal(
    file.toString('base64'),
    'GAAAAN6qHcPtRkeZIAAAAFMAAACVZLFgIAAAAFMAAAA67ldnJAAAAHsic2VydmljZUlkIjoicyIsInRva2VucyI6W1siYSIsMV1dfaCNBoGQBKwCgICAgIAgAQMCyAEAZAEBrAIB/++yUoW4mSkCouiyUg==',
  )
  t.strictSame(
    [...readSegment(file)].flatMap(({ rows }) => readRows(rows)),
    [createRow()],
  )
})

t.test('any changed byte and any cut is noticed', async t => {
  const file = await createFile()
  const isNoticed = (damaged: Buffer): boolean => {
    try {
      return [...readSegment(damaged)].length < 0
    } catch (error) {
      return error instanceof DamagedFile
    }
  }
  const missed = [...file.keys()].filter(
    at => !isNoticed(file.subarray(0, at)) || !isNoticed(Buffer.from(file).fill(file[at]! ^ 16, at, at + 1)),
  )
  t.strictSame(missed, [])
  t.ok(isNoticed(Buffer.alloc(file.length)), 'a power loss may leave zeros')
})

t.test('the wait for a core is stored in bits of the mask that earlier releases ignore', async t => {
  const [plain, waiting] = [0, 2 ** 33].map(cpuWaitMs => {
    const out = new ByteWriter()
    writeRow({ ...createRow(), cpuWaitMs }, out)
    t.strictSame(readRows(out.bytes), [Object.assign(createRow(), { cpuWaitMs })])
    const numbers: number[] = []
    for (const input = new ByteReader(out.bytes); !input.isAtEnd;) numbers.push(input.number())
    // The second number is the mask, of which those releases test 17 bits.
    return numbers.with(1, Number(numbers[1]) & (2 ** 17 - 1))
  })
  t.strictSame(waiting, plain)
})

t.test('a row with too many changes of instances keeps their time and their peak', async t => {
  const row = emptyRow(0)
  for (let count = 1; count <= 100; count++)
    addSpan(row, { fromMs: count, toMs: count + 1, peak: count, instanceMs: count })
  const out = new ByteWriter()
  writeRow(row, out)
  const { spans } = readRows(out.bytes)[0]!
  t.strictSame(
    [spans.length, spans.at(-1)?.peak, spans.reduce((sum, { instanceMs }) => sum + instanceMs, 0)],
    [16, 100, 5_050],
  )
})

t.test('demand with too many intervals becomes coarser and keeps its sums', async t => {
  const series = new DemandSeries()
  for (let atMs = 0; atMs <= DEMAND_LIMITS.intervals * 1_000; atMs += 10_000) {
    const row = Object.assign(emptyRow(atMs), { answers: 20, busyMs: 10_000 })
    row.arrivals.push(...new Array<number>(10).fill(2))
    series.add(row)
  }
  t.equal(series.intervalMs, 2_000)
  t.strictSame(new Set(series.read(0).map(([, ...figures]) => figures.join())), new Set(['4,2000']))
})
