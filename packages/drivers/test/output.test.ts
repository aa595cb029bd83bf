import { spawnSync } from 'node:child_process'
import {
  appendFileSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createPrng, silentLogger } from '@waiter/base'
import t, { type Test } from 'tap'
import { readPlatformOutput } from '../../schedulers/src/composite/platform-output.ts'
import type { OutputPage, OutputQuery } from '../../schedulers/src/output/output.ts'
import { splitLines } from '../../schedulers/src/output/split-lines.ts'
import type { InstanceRecord, Scheduler } from '../../schedulers/src/scheduler.ts'
import { createExampleDefinition } from '../../testkit/src/schedulers/example-definition.ts'
import { OutputArchive } from '../src/process/output/output-archive.ts'
import { OutputCollector } from '../src/process/output/output-collector.ts'
import { BACKLOG_BYTES_MAX, PIECE_BYTES_MAX } from '../src/process/output/output-tail.ts'
import { readArchive } from '../src/process/output/read-archive.ts'
import { rotateOutput } from '../src/process/rotate-output.ts'

const NOW_MS = 1_700_000_000_000
const RETENTION = { ageMsMax: 86_400_000, serviceBytesMax: 1e8, hostBytesMax: 1e9 }
const ALL: OutputQuery = {
  serviceIds: ['a', 'b'],
  instance: '',
  sinceMs: 0,
  untilMs: 2 * NOW_MS,
  after: {},
  linesMax: 1e6,
  charsMax: 1e8,
}
const FAILED = {
  serviceId: 'a',
  instanceId: 'a.1',
  state: 'failed',
  message: 'Exited with code 1',
  startedAtMs: 1,
  endedAtMs: 2,
} as InstanceRecord

const linesOf = ({ chunks }: OutputPage): string[] => chunks.flatMap(({ text }) => text.split('\n'))

function makeDirectory(t: Test): string {
  const directory = mkdtempSync(join(tmpdir(), 'waiter-output-'))
  t.teardown(() => rmSync(directory, { recursive: true }))
  return directory
}

/** An instance's directory, and collectors whose clock stands still. */
function setUp(t: Test) {
  const sandbox = makeDirectory(t)
  const directory = makeDirectory(t)
  const clock = { nowMs: () => 0, wallMs: () => NOW_MS, schedule: () => () => undefined }
  const open = (isOwner = true): OutputCollector => {
    const collector = new OutputCollector({
      ...RETENTION,
      directory,
      clock,
      log: silentLogger,
      isOwner: () => isOwner,
    })
    collector.follow(createExampleDefinition('a', 'serve'), 'a.1', sandbox)
    return collector
  }
  const write = (text: string, atMs = NOW_MS): void => {
    appendFileSync(join(sandbox, 'stdout'), text)
    utimesSync(join(sandbox, 'stdout'), atMs / 1000, atMs / 1000)
  }
  return { sandbox, directory, open, write }
}

function readArchivedLines(directory: string): string[] {
  return readdirSync(directory)
    .filter(name => name.endsWith('.jsonl'))
    .sort()
    .flatMap(name => readFileSync(join(directory, name), 'utf8').trim().split('\n'))
    .flatMap(line => JSON.parse(line).text.split('\n'))
}

function append(archive: OutputArchive, serviceId: string, text: string, owner = 'alice'): void {
  archive.append({ serviceId, instanceId: `${serviceId}.1`, stream: 'stdout', timeMs: NOW_MS, text }, owner)
}

t.test('output outlives the working directory, with its times and the cause of the end', async t => {
  const { sandbox, open, write } = setUp(t)
  const collector = open()
  write('early\nhalf', NOW_MS - 1000)
  t.strictSame(linesOf(await collector.read(ALL)), ['early'])
  write(' a line')
  collector.finish(FAILED)
  rmSync(join(sandbox, 'stdout'))
  t.strictSame(linesOf(await open().read({ ...ALL, sinceMs: NOW_MS })), [
    'half a line',
    'Instance failed: Exited with code 1',
  ])
  t.strictSame(linesOf(await collector.read({ ...ALL, untilMs: NOW_MS - 1 })), ['early'])
  t.strictSame(linesOf(await collector.read({ ...ALL, instance: '.2' })), [])
})

t.test('the next process continues after a torn write, and positions stay valid', async t => {
  const { directory, open, write } = setUp(t)
  write('one\n')
  const { source, end } = await open().read(ALL)
  appendFileSync(join(directory, readdirSync(directory).find(name => name.endsWith('.jsonl'))!), '{"posi')
  write('two\n')
  t.strictSame(linesOf(await open(false).read(ALL)), ['one'], 'a replaced process writes nothing')
  t.strictSame(linesOf(await open().read({ ...ALL, after: { [source]: end } })), ['two'])
  t.strictSame(linesOf(await open().read(ALL)), ['one', 'two'])
})

t.test('rotation loses no line', async t => {
  const { sandbox, open, write } = setUp(t)
  const collector = open()
  write('before\n')
  await rotateOutput(sandbox, 'stdout', 1, collector.readerOf('a.1', 'stdout'))
  write('after the rotation\n')
  t.strictSame(linesOf(await collector.read(ALL)), ['before', 'after the rotation'])
})

t.test('only the output beyond the backlog is skipped, and the log reports it', async t => {
  const { open, write } = setUp(t)
  write(`${`${'x'.repeat(1023)}\n`.repeat(BACKLOG_BYTES_MAX / 1024 + 2)}last\n`)
  const collector = open()
  collector.finish(FAILED)
  const lines = linesOf(await collector.read(ALL))
  t.strictSame([lines[0], lines.at(-2)], ['Skipped 3072 bytes of stdout: too much output at once', 'last'])
})

/** Checks that each line of `numberedLines` is in its place, or counted by a report before the next line. */
function countBytes(lines: readonly string[]): { kept: number; skipped: number } {
  const counts = { kept: 0, skipped: 0 }
  for (const line of lines) {
    const [, skipped] = /^Skipped (\d+) bytes/.exec(line) ?? []
    if (skipped !== undefined) counts.skipped += Number(skipped)
    else if (Number.parseInt(line, 10) === counts.kept + counts.skipped) counts.kept += line.length + 1
  }
  return counts
}

/** Returns a writer of lines that begin with their offset in the whole output. */
function numberedLines(write: (text: string) => void) {
  let written = 0
  return (lines: number, length: number): number => {
    write(Array.from({ length: lines }, (_, at) => `${String(written + at * length).padEnd(length - 1)}\n`).join(''))
    written += lines * length
    return written
  }
}

for (const seed of process.env['TEST_LONG'] ? [1, 2, 3, 4, 5, 6, 7, 8] : [1])
  t.test(`kept and skipped bytes add up, with writes at every step of a rotation (seed ${seed})`, async t => {
    const { sandbox, directory, open, write } = setUp(t)
    const prng = createPrng(seed)
    const collector = open()
    const writeLines = numberedLines(write)
    const writeSome = (): number => writeLines(1 + Math.floor(prng.next() * 300), 20 + Math.floor(prng.next() * 2_000))
    // A limit of one byte leaves no block to remove, so that file is truncated, as on a file system that cannot do more.
    for (const [round, bytesMax] of [100_000, 1, 100_000, 1].entries()) {
      writeLines(round === seed % 4 ? 2_000 : 100, 4_999)
      if (prng.next() < 0.5) await collector.read({ ...ALL, after: null, linesMax: 1 })
      const reader = collector.readerOf('a.1', 'stdout')!
      await rotateOutput(sandbox, 'stdout', bytesMax, {
        async pauseAfter(offset) {
          writeSome()
          await reader.pauseAfter(offset)
          writeSome()
          await collector.read({ ...ALL, after: null, linesMax: 1 })
        },
        readRest() {
          reader.readRest()
          writeSome()
        },
        resume(removedBytes) {
          writeSome()
          reader.resume(removedBytes)
        },
      })
    }
    const written = writeSome()
    collector.finish(FAILED)
    collector.stop(() => true)
    const { kept, skipped } = countBytes(readArchivedLines(directory))
    t.strictSame([kept + skipped, skipped > 0, kept > skipped], [written, true, true])
  })

t.test('the long last output of an instance is copied in turns, although its files are removed', async t => {
  const { sandbox, directory, open, write } = setUp(t)
  const collector = open()
  const written = numberedLines(write)(1_200, 1_000)
  appendFileSync(join(sandbox, 'stderr'), 'out of memory')
  utimesSync(join(sandbox, 'stderr'), NOW_MS / 1000 + 1, NOW_MS / 1000 + 1)
  collector.finish(FAILED)
  t.ok(countBytes(readArchivedLines(directory)).kept < written / 2, 'the call copies one piece')
  for (const name of ['stdout', 'stderr']) rmSync(join(sandbox, name))
  await collector.read({ ...ALL, linesMax: 1 })
  const lines = readArchivedLines(directory)
  t.strictSame(
    [countBytes(lines), ...lines.slice(-2)],
    [{ kept: written, skipped: 0 }, 'out of memory', 'Instance failed: Exited with code 1'],
  )
})

t.test('a rotation keeps the end of the file, and the last lines of an instance that ends meanwhile', async t => {
  const { sandbox, open, write } = setUp(t)
  const collector = open()
  const written = numberedLines(write)(1_000, 100)
  const before = readFileSync(join(sandbox, 'stdout'), 'utf8')
  const reader = collector.readerOf('a.1', 'stdout')!
  const pauseAfter = (offset: number) => reader.pauseAfter(offset).then(() => collector.finish(FAILED))
  await rotateOutput(sandbox, 'stdout', 90_000, { ...reader, pauseAfter })
  const [copy, rest] = ['stdout.1', 'stdout'].map(name => readFileSync(join(sandbox, name), 'utf8'))
  t.ok(copy! + rest! === before.slice(-90_000), 'the files have each of the newest bytes once')
  const canCollapse = spawnSync('fallocate', ['-c', '-o0', '-l4096', join(sandbox, 'stdout.1')]).status === 0
  t.equal(rest !== '', canCollapse, 'the file is truncated only if the kernel cannot remove its beginning')
  const lines = linesOf(await collector.read(ALL))
  t.strictSame([countBytes(lines).kept, lines.at(-1)], [written, 'Instance failed: Exited with code 1'])
})

for (const when of ['before', 'during'])
  t.test(`a rotation waits for the long last output of an instance that ends ${when} it`, async t => {
    const { sandbox, directory, open, write } = setUp(t)
    const collector = open()
    const written = numberedLines(write)(1_200, 1_000)
    if (when === 'before') collector.finish(FAILED)
    const reader = collector.readerOf('a.1', 'stdout')
    if (when === 'during') collector.finish(FAILED)
    await reader?.pauseAfter(written)
    writeFileSync(join(sandbox, 'stdout'), '')
    reader?.resume(written)
    await collector.read({ ...ALL, linesMax: 1 })
    t.strictSame(countBytes(readArchivedLines(directory)), { kept: written, skipped: 0 })
  })

t.test('without fallocate, a rotation truncates the file and loses no line', async t => {
  const { sandbox, open, write } = setUp(t)
  const collector = open()
  const writeLines = numberedLines(write)
  writeLines(1_000, 100)
  const restore = t.intercept(process, 'env', { value: { PATH: sandbox } }).restore
  await rotateOutput(sandbox, 'stdout', 90_000, collector.readerOf('a.1', 'stdout')).finally(restore)
  t.strictSame(
    ['stdout.1', 'stdout'].map(name => statSync(join(sandbox, name)).size),
    [90_000, 0],
  )
  const written = writeLines(1, 100)
  t.strictSame(countBytes(linesOf(await collector.read(ALL))), { kept: written, skipped: 0 })
})

t.test('a rotation kills a fallocate that hangs, and truncates the file', async t => {
  const { sandbox, write } = setUp(t)
  numberedLines(write)(1_000, 100)
  writeFileSync(join(sandbox, 'fallocate'), '#!/bin/sh\nexec /bin/sleep 1000\n', { mode: 0o755 })
  const schedule = setTimeout
  t.intercept(globalThis, 'setTimeout', { value: (work: () => void) => schedule(work, 0) })
  t.intercept(process, 'env', { value: { PATH: sandbox } })
  await rotateOutput(sandbox, 'stdout', 90_000)
  t.strictSame(
    ['stdout.1', 'stdout'].map(name => statSync(join(sandbox, name)).size),
    [90_000, 0],
  )
})

t.test('a rotation does not follow a link that replaces the file meanwhile', async t => {
  const { sandbox, open, write } = setUp(t)
  numberedLines(write)(1_000, 100)
  const [stdout, other] = [join(sandbox, 'stdout'), join(sandbox, 'other')]
  writeFileSync(other, 'x'.repeat(100_000))
  const pauseAfter = async (): Promise<void> => {
    renameSync(stdout, `${stdout}.moved`)
    symlinkSync(other, stdout)
  }
  await rotateOutput(sandbox, 'stdout', 90_000, { ...open().readerOf('a.1', 'stdout')!, pauseAfter })
  t.equal(statSync(other).size, 100_000)
})

t.test('output that the archive could not take is reported once it can be written', async t => {
  const { directory, open, write } = setUp(t)
  const collector = open()
  renameSync(directory, `${directory}.away`)
  writeFileSync(directory, '')
  write('lost\n')
  await collector.read(ALL)
  rmSync(directory)
  renameSync(`${directory}.away`, directory)
  write('kept\n')
  t.strictSame(linesOf(await collector.read(ALL)), ['Skipped 5 bytes of stdout: the log could not be written', 'kept'])
})

t.test('a burst is copied in pieces, and no line is split or lost', async t => {
  const { open, write } = setUp(t)
  const lines = Array.from({ length: PIECE_BYTES_MAX / 256 }, (_, index) => String(index).padEnd(999))
  write(`${lines.join('\n')}\n`, NOW_MS - 60_000)
  const collector = open()
  t.equal(linesOf(await collector.read(ALL)).length, Math.floor(PIECE_BYTES_MAX / 1000))
  collector.finish(FAILED)
  t.strictSame(linesOf(await collector.read(ALL)).slice(0, -1), lines)
})

t.test('links and directories in the place of the output are not read', async t => {
  const { sandbox, open } = setUp(t)
  appendFileSync(join(sandbox, 'other'), 'private\n')
  symlinkSync(join(sandbox, 'other'), join(sandbox, 'stdout'))
  mkdirSync(join(sandbox, 'stderr'))
  t.strictSame(linesOf(await open().read(ALL)), [])
})

t.test('a long line is split between characters', async t => {
  const line = '€'.repeat(12_000)
  const pieces = Array.from(splitLines(Buffer.from(`${line}\n`), 0, false), ({ text }) => text)
  t.equal(pieces.length, 3)
  t.equal(pieces.join(''), line)
})

t.test('pages have each line once, across segments and services', async t => {
  const archive = new OutputArchive(makeDirectory(t), { ...RETENTION, serviceBytesMax: 2_000 }, () => NOW_MS)
  const written = Array.from({ length: 50 }, (_, index) => String(index))
  for (const text of written) append(archive, Number(text) % 5 === 0 ? 'a' : 'b', text)
  const read: string[] = []
  for (let count = 1, position = 0; count <= 8; count++) {
    const page = await readArchive(archive, 's', { ...ALL, after: { s: position }, linesMax: 7 })
    t.equal(page.isCut, count < 8)
    read.push(...linesOf(page))
    position = page.chunks.at(-1)!.position
  }
  t.strictSame(read, written)
  t.strictSame(linesOf(await readArchive(archive, 's', { ...ALL, after: null, linesMax: 12 })), written.slice(-12))
})

t.test('retention by the size of a service, the size of a host, and age', async t => {
  const directory = makeDirectory(t)
  let nowMs = NOW_MS
  const retention = { ...RETENTION, serviceBytesMax: 4_000, hostBytesMax: 6_000 }
  const archive = new OutputArchive(directory, retention, () => nowMs++)
  const flood = async (serviceId: string): Promise<number> => {
    for (let line = 0; line < 100; line++) append(archive, serviceId, `line ${line}`)
    await archive.prune(() => false)
    return readdirSync(directory).reduce((sum, name) => sum + statSync(join(directory, name)).size, 0)
  }
  append(archive, 'a', 'quiet')
  t.ok((await flood('b')) < 4_200)
  const lines = linesOf(await readArchive(archive, 's', ALL))
  t.strictSame([lines[0], lines.at(-1)], ['quiet', 'line 99'], 'a noisy service displaces its own lines first')
  t.ok((await flood('c')) <= 6_000)
  t.strictSame(archive.segmentsOf('a'), [])
  await new OutputArchive(directory, retention, Date.now).prune(() => false)
  t.not(readdirSync(directory).length, 0, 'the next process keeps recent files')
  await new OutputArchive(directory, retention, () => Date.now() + 2 * RETENTION.ageMsMax).prune(() => false)
  t.strictSame(readdirSync(directory), [])
})

t.test("an owner's many services displace only their own logs, also after a restart", async t => {
  const directory = makeDirectory(t)
  let nowMs = NOW_MS
  const open = () => new OutputArchive(directory, { ...RETENTION, hostBytesMax: 6_000 }, () => nowMs++)
  const before = open()
  append(before, 'a', 'quiet')
  for (const { first } of before.segmentsOf('a'))
    utimesSync(join(directory, `a.${first.toString(36)}.jsonl`), NOW_MS / 1000, NOW_MS / 1000)
  for (let line = 0; line < 200; line++) append(before, `noisy${line}`, 'x', 'bob')
  const archive = open()
  await archive.prune(() => false)
  t.strictSame(linesOf(await readArchive(archive, 's', ALL)), ['quiet'])
  const bytes = readdirSync(directory).reduce((sum, name) => sum + statSync(join(directory, name)).size, 0)
  t.ok(bytes > 5_800 && bytes <= 6_000, 'the noisy owner has all the rest')
})

t.test('owners take turns in copying, however many instances each has', async t => {
  const { directory, open, write } = setUp(t)
  const collector = open()
  const definition = createExampleDefinition('b', 'serve')
  const ofBob = { ...definition, effective: { ...definition.effective, 'run-as-user': 'bob' } }
  const flooded = makeDirectory(t)
  writeFileSync(join(flooded, 'stdout'), `${'x'.repeat(999)}\n`.repeat(PIECE_BYTES_MAX / 1_000))
  for (let count = 0; count < 5; count++) collector.follow(ofBob, `b.${count}`, flooded)
  const copy = () => collector.read({ ...ALL, linesMax: 1 })
  await copy()
  write('mine\n')
  await copy()
  t.ok(readArchivedLines(directory).includes('mine'))
})

t.test('a platform is read by byte offsets, and a failure becomes a warning', async t => {
  let file = 'one\ntwo\nthree\n'
  const readLog: Scheduler['readLog'] = async ({ instanceId }, _path, { offset, length }) => {
    if (instanceId !== 'a.1') throw new Error('it is gone')
    return { content: Buffer.from(file.slice(offset, offset + length)), size: file.length }
  }
  const read = async (changes: Partial<OutputQuery>, record = FAILED): Promise<OutputPage> =>
    (await readPlatformOutput({ readLog }, [record], { ...ALL, ...changes }))[0] as OutputPage
  const tail = await read({ after: null, charsMax: 8 })
  t.strictSame(linesOf(tail), ['three'])
  const after = { [tail.source]: tail.end }
  file += 'four\n'
  t.strictSame(linesOf(await read({ after })), ['four'])
  file = 'rotated\n'
  t.strictSame(linesOf(await read({ after })), ['rotated'])
  t.strictSame(await read({}, { ...FAILED, instanceId: 'a.2' }), {
    warning: 'Cannot read the logs of instance a.2: it is gone',
  })
})

t.test("a platform's own lines are left out of stderr, and reading continues after them", async t => {
  let file = 'platform\nservice\n'
  const driver: Pick<Scheduler, 'readLog' | 'removePlatformLines'> = {
    readLog: async (_, __, { offset }) => ({ content: Buffer.from(file.slice(offset)), size: file.length }),
    removePlatformLines: text => text.replaceAll('platform\n', ''),
  }
  const read = async (after: OutputQuery['after']) =>
    (await readPlatformOutput(driver, [FAILED], { ...ALL, after })) as [OutputPage, OutputPage]
  const [stdout, stderr] = await read(null)
  t.strictSame([linesOf(stdout), linesOf(stderr)], [['platform', 'service'], ['service']])
  file += 'platform\n'
  const [, next] = await read({ [stderr.source]: stderr.end })
  t.strictSame([next.chunks, next.end], [[], file.length])
})
