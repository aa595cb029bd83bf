import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import {
  chmodSync,
  closeSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { PassThrough } from 'node:stream'
import { gunzipSync, gzipSync } from 'node:zlib'
import { createPrng, WaiterError } from '@waiter/base'
import {
  BUILD_LIMITS,
  checkArchive,
  listFiles,
  packFiles,
  repackFiles,
  UPLOAD_LIMITS,
  unpackArchive,
} from '@waiter/releases'
import t, { type Test } from 'tap'
import { idOf, inPieces, makeArchive, makeTar, type RawEntry } from './make-archive.ts'

function makeFolder(t: Test, files: Readonly<Record<string, string>> = {}): string {
  const root = mkdtempSync(join(tmpdir(), 'waiter-archive-test-'))
  t.teardown(() => rmSync(root, { recursive: true, force: true }))
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true })
    writeFileSync(join(root, path), content)
  }
  return root
}

async function pack(directory: string, limits = UPLOAD_LIMITS, extraFiles = {}) {
  const output = new PassThrough()
  const paths = listFiles(directory, limits)
  const [facts, pieces] = await Promise.all([
    packFiles({ directory, paths, limits, extraFiles }, output),
    output.toArray(),
  ])
  return { facts, archive: Buffer.concat(pieces) }
}

async function repack(t: Test, directory: string, earlier: Buffer = Buffer.alloc(0)) {
  const path = join(makeFolder(t), 'earlier')
  writeFileSync(path, earlier)
  const [file, output, limits] = [openSync(path, 'r'), new PassThrough({ objectMode: true }), BUILD_LIMITS]
  const packing = repackFiles({ directory, paths: listFiles(directory, limits), limits }, output, file)
  const [content, pieces] = await Promise.all([packing, output.toArray()]).finally(() => closeSync(file))
  return { content, archive: Buffer.concat(pieces), members: pieces as Buffer[] }
}

const link = (path: string, linkpath: string): RawEntry => ({ path, type: 'SymbolicLink', linkpath })

t.test('a folder survives packing and unpacking, and its copy packs to the same bytes', async t => {
  const files = {
    'run.sh': '#!/bin/sh\n',
    empty: '',
    'größe/日本語 name.txt': 'x'.repeat(512),
    [`${'long/'.repeat(60)}${'n'.repeat(200)}`]: 'deep',
    big: 'y'.repeat(600_000),
  }
  const folder = makeFolder(t, files)
  chmodSync(join(folder, 'run.sh'), 0o4775)
  mkdirSync(join(folder, 'bin/nothing'), { recursive: true })
  symlinkSync('../run.sh', join(folder, 'bin/start'))
  utimesSync(join(folder, 'big'), 1, 1)
  const { facts, archive } = await pack(folder)
  const content = await checkArchive(inPieces(archive), UPLOAD_LIMITS)
  t.strictSame(facts, { id: idOf(archive), bytes: archive.length, ...content })
  t.strictSame(content, { entries: 69, unpackedBytes: 600_526 })
  const copy = makeFolder(t)
  await unpackArchive(inPieces(archive), copy, UPLOAD_LIMITS)
  for (const [path, text] of Object.entries(files)) t.equal(readFileSync(join(copy, path), 'utf8'), text)
  t.equal(readlinkSync(join(copy, 'bin/start')), '../run.sh')
  t.equal(lstatSync(join(copy, 'run.sh')).mode & 0o7122, 0o100, 'only the executable bit is kept')
  t.equal((await pack(copy)).facts.id, facts.id)
  t.not((await pack(copy, UPLOAD_LIMITS, { empty: 'replaced' })).facts.id, facts.id)
})

t.test('an archive of another tar program may have ./, hard links and late directories', async t => {
  const archive = makeArchive([
    { path: './', type: 'Directory' },
    { path: './a/one', content: '1', mode: 0o6777 },
    { path: './a/', type: 'Directory', mode: 0 },
    { path: './two', type: 'Link', linkpath: './a/one' },
  ])
  const folder = makeFolder(t)
  t.strictSame(await unpackArchive(inPieces(archive, 1), folder, UPLOAD_LIMITS), { entries: 3, unpackedBytes: 1 })
  t.equal(readFileSync(join(folder, 'two'), 'utf8'), '1')
  t.equal(lstatSync(join(folder, 'two')).mode & 0o7022, 0)
})

t.test('an entry that points outside the folder is refused by name, and nothing is written there', async t => {
  const root = makeFolder(t, { secret: 'kept' })
  const rows: readonly (readonly [readonly RawEntry[], RegExp])[] = [
    [[{ path: '../evil' }], /"..\/evil" of the release points outside the folder/],
    [[{ path: 'a/../../evil' }], /points outside the folder/],
    [[{ path: join(root, 'evil') }], /points outside the folder/],
    [[link('a', '..')], /"a" of the release is a link to "..", which can point outside/],
    [[link('a', root)], /can point outside/],
    [[link('a/b', '../../secret')], /can point outside/],
    [[link('here', '.'), link('up', 'here/..')], /"up" .* can point outside/],
    [[link('here', '.'), link('here/up', '..')], /lies below "here"/],
    [[link('a', 'b'), { path: 'a', content: 'x' }], /appears twice/],
    [[{ path: 'a/b' }, link('a', '.')], /appears twice/],
    [[{ path: 'a', type: 'Link', linkpath: '../secret' }], /hard link to "..\/secret"/],
    [[{ path: 'a', type: 'Link', linkpath: join(root, 'secret') }], /hard link/],
    [[link('a/b', '../c'), { path: 'b', type: 'Link', linkpath: 'a/b' }], /hard link/],
    [[{ path: 'a', type: 'CharacterDevice' }], /of type CharacterDevice/],
    [[{ path: 'a', type: 'FIFO' }], /of type FIFO/],
    [[{ path: 'a', type: 'SparseFile' }], /of type SparseFile/],
    [[link('.', 'a')], /the path \. for an entry that is not a directory/],
  ]
  for (const [entries, message] of rows) {
    const folder = join(root, 'release')
    mkdirSync(folder)
    const unpacking = unpackArchive(inPieces(makeArchive(entries)), folder, UPLOAD_LIMITS)
    await t.rejects(unpacking, { code: 'WTR_RELEASE_INVALID', message })
    rmSync(folder, { recursive: true })
    t.strictSame(readdirSync(root), ['secret'])
  }
})

t.test('a built release may link to the outside, but nothing is written through the link', async t => {
  const outside = makeFolder(t)
  const folder = makeFolder(t)
  const archive = makeArchive([link('python', outside), { path: 'python/evil', content: 'x' }])
  await t.rejects(unpackArchive(inPieces(archive), folder, BUILD_LIMITS), { message: /lies below "python"/ })
  t.equal(readlinkSync(join(folder, 'python')), outside)
  t.strictSame(readdirSync(outside), [])
})

t.test('packing and checking refuse an archive beyond each limit, and accept one at the limit', async t => {
  const folder = makeFolder(t, { 'a/b': 'x'.repeat(2048) })
  const { archive } = await pack(folder)
  const exact = { ...UPLOAD_LIMITS, bytesMax: archive.length, entriesMax: 2, unpackedBytesMax: 2048 }
  await t.resolves(checkArchive(inPieces(archive), exact))
  for (const [change, message] of [
    [{ bytesMax: 10 }, /more than 10 bytes when it is compressed/],
    [{ entriesMax: 1 }, /more than 1 files and directories/],
    [{ unpackedBytesMax: 1024 }, /more than 1 KiB when it is unpacked/],
  ] as const) {
    await t.rejects(checkArchive(inPieces(archive), { ...exact, ...change }), {
      code: 'WTR_RELEASE_TOO_LARGE',
      message,
    })
    await t.rejects(pack(folder, { ...exact, ...change }), { code: 'WTR_RELEASE_TOO_LARGE', message })
  }
})

t.test('an archive may have no entries', async t => {
  t.strictSame(await checkArchive(inPieces(makeArchive([])), UPLOAD_LIMITS), { entries: 0, unpackedBytes: 0 })
})

t.test('bytes that are not one complete tar.gz archive are refused', async t => {
  const tar = makeTar([{ path: 'a', content: 'x'.repeat(2000) }])
  const repeated = Array.from({ length: 5000 }, (): RawEntry => ({ path: 'a/', type: 'Directory' }))
  for (const bytes of [
    Buffer.alloc(0),
    tar,
    gzipSync('text'.repeat(500)),
    gzipSync(tar).subarray(0, -5),
    gzipSync(tar.subarray(0, 1024)),
    gzipSync(gzipSync(tar)),
    gzipSync(Buffer.concat([tar, Buffer.alloc(3 * 2 ** 20)])),
    makeArchive(repeated),
    gzipSync(Buffer.concat([tar.subarray(0, -512), tar])),
    gzipSync(Buffer.concat([Buffer.alloc(512), tar])),
  ])
    await t.rejects(checkArchive(inPieces(bytes), UPLOAD_LIMITS), { message: /not a valid tar.gz archive/ })
})

t.test('a repacked archive copies what is unchanged, and is the same with any earlier one', async t => {
  const small = Array.from({ length: 300 }, (_, index) => [`modules/${index}.js`, `export default ${index}`])
  const large = randomBytes(1_200_000).toString('hex')
  const folder = makeFolder(t, { ...Object.fromEntries(small), app: 'one', 'modules/large': large })
  const first = await repack(t, folder)
  writeFileSync(join(folder, 'app'), 'longer'.repeat(1000))
  writeFileSync(join(folder, 'added'), '')
  const { archive, content, members } = await repack(t, folder)
  const plain = (await pack(folder)).archive
  for (const earlier of [first.archive, first.archive.subarray(0, -5), plain])
    t.ok((await repack(t, folder, earlier)).archive.equals(archive))

  // A member whose last byte is marked keeps the mark only if it is copied.
  const marked = first.members.map(member => Buffer.concat([member.subarray(0, -1), Buffer.of(0xff)]))
  const copied = (await repack(t, folder, Buffer.concat(marked))).members.map(member => member.at(-1) === 0xff)
  t.strictSame(copied, [false, ...members.slice(1).map(() => true)])
  t.ok(copied.length > 4)

  t.ok(gunzipSync(archive).equals(gunzipSync(plain)))
  t.match(execFileSync('tar', ['-tz'], { input: archive, encoding: 'utf8' }), /^added\n.*modules\/large\n$/s)
  // The pieces end before, at and after the end of a member.
  for (const offset of [-1, 0, 1])
    t.strictSame(await checkArchive(inPieces(archive, members[0]!.length + offset), BUILD_LIMITS), content)
})

t.test('an archive with random damage is accepted or refused with a code', async t => {
  const random = createPrng(1)
  const long = { path: 'x', type: 'ExtendedHeader', content: '12 path=abc\n12 size=003\n' } as const
  const tar = makeTar([long, { path: 'a/b', content: 'abc' }, link('c', 'a/b')])
  for (let round = 0; round < 100; round++) {
    const damaged = Buffer.from(tar)
    for (let count = 0; count < 3; count++) damaged[500 + random.below(40)] = 32 + random.below(90)
    const error = await checkArchive(inPieces(gzipSync(damaged)), UPLOAD_LIMITS).then(
      () => undefined,
      error => error,
    )
    if (error !== undefined && !(error instanceof WaiterError)) t.fail(`round ${round}: ${error}`)
  }
})
