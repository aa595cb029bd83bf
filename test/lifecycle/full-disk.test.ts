/** Fills a small disk to its last byte, and recovers with Waiter's own commands. */
import { existsSync, readFileSync, statSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { eventually, type StartedWaiter } from '@waiter/testkit'
import t, { type Test } from 'tap'
import { createCommandLine } from '../../packages/cli/test/support/command-line.ts'
import { idOf, makeArchive } from '../../packages/releases/test/make-archive.ts'
import { SKIPS_LONG_TESTS } from '../support/long-tests.ts'
import { MAY_ISOLATE } from '../support/other-user.ts'
import { describeService, postToken } from '../support/services.ts'
import { createHosts, untilVoters } from '../support/several-hosts.ts'
import { type DiskKind, mountSmallDisk } from '../support/small-disk.ts'

const DISK_MIB = 48
const MIB = 2 ** 20
/** Answers with its two directories. The test writes there in its name. */
const APP = `const { HOME, WAITER_DATA, PORT } = process.env
require('http').createServer((_, response) => response.end(JSON.stringify({ home: HOME, data: WAITER_DATA }))).listen(PORT)`
const WITH_DATA = { 'data-directory': true, 'single-instance': true }
const STAYING = { 'min-instances': 1 }
const NOTE = { metadata: { text: 'x'.repeat(900) } }
const PATIENT = { timeoutMs: 60_000 }
const skip = !MAY_ISOLATE && 'only root can mount a small disk'

const writeApp = (waiter: StartedWaiter, token: string, keys: object = {}) =>
  postToken(waiter, token, describeService(`exec '${process.execPath}' -e "${APP}"`, { version: token, ...keys }))
const get = (waiter: StartedWaiter, token: string) =>
  waiter.request({ headers: { 'x-waiter-token': token, accept: 'application/json' } })
const untilServed = (waiter: StartedWaiter, token: string): Promise<{ home: string; data: string }> =>
  eventually(
    async () => {
      const { status, text } = await get(waiter, token)
      return status === 200 ? JSON.parse(text) : undefined
    },
    `${token} to serve`,
    PATIENT,
  )
const warningsOf = async (waiter: StartedWaiter): Promise<string> =>
  ((await waiter.api('/status')).warnings ?? []).join()
const untilWarned = (waiter: StartedWaiter, wanted: RegExp) =>
  eventually(async () => wanted.test(await warningsOf(waiter)) || undefined, `/status to say ${wanted}`, PATIENT)

function openCommandLine(t: Test, { url }: StartedWaiter) {
  const cli = createCommandLine(url)
  t.teardown(() => cli.remove())
  return (line: string) => cli.runHere(line.split(' '))
}

/** Starts a host on a small disk. `restart` kills Waiter and its instances, as a power failure does. */
async function startSmall(
  t: Test,
  hosts: ReturnType<typeof createHosts>,
  name: string,
  kind: DiskKind,
  seeds: StartedWaiter[] = [],
) {
  const disk = await mountSmallDisk(hosts.directoryOf(name), DISK_MIB, kind)
  t.teardown(() => disk.close())
  const start = () => hosts.start(name, seeds, disk.args, { wrapper: disk.wrapper })
  const waiter = await start()
  await eventually(
    () => statSync(disk.locate(`${disk.path}/reserve`), { throwIfNoEntry: false })?.size || undefined,
    'a reserve',
  )
  const restart = async (filler: string): Promise<StartedWaiter> => {
    await waiter.kill9()
    for (const { pid } of waiter.instanceProcesses()) process.kill(pid, 'SIGKILL')
    disk.fill(filler)
    return await start()
  }
  return { disk, waiter, restart }
}

/** Writes tokens, each on a disk that has no byte left. Together they take several blocks of the log. */
async function writeWhileFull(waiter: StartedWaiter, fill: () => void): Promise<readonly string[]> {
  const tokens = Array.from({ length: 12 }, (_, index) => `note-${index}`)
  for (const token of tokens) {
    fill()
    await postToken(waiter, token, NOTE)
  }
  return tokens
}

async function expectNotes(t: Test, waiter: StartedWaiter, tokens: readonly string[]): Promise<void> {
  await eventually(() => waiter.api('/cluster/members').then(({ leader }) => leader ?? undefined), 'a leader', PATIENT)
  for (const token of tokens) t.has(await waiter.api(`/token?token=${token}`), NOTE, `${token} is not lost`)
}

async function upload(waiter: StartedWaiter, token: string): Promise<string> {
  const body = makeArchive([{ path: 'name', content: token }])
  const { status, text } = await waiter.request({ method: 'PUT', path: `/releases/${idOf(body)}?token=${token}`, body })
  if (status >= 300) throw new Error(text)
  return idOf(body)
}

async function recoverOneHost(t: Test, kind: DiskKind): Promise<void> {
  const hosts = createHosts(t)
  writeFileSync(hosts.secretFile, '') // No other host joins.
  const { disk, waiter: first, restart } = await startSmall(t, hosts, 'a', kind)
  await writeApp(first, 'notes', STAYING)
  await writeApp(first, 'other', { release: await upload(first, 'other') })
  await untilServed(first, 'other')
  await writeApp(first, 'hog', WITH_DATA)
  const notes = disk.locate(join((await untilServed(first, 'notes')).home, 'notes.db'))
  writeFileSync(notes, Buffer.alloc(MIB))
  const uploads = join((await untilServed(first, 'hog')).data, 'uploads')
  const tokens = await writeWhileFull(first, () => disk.fill(uploads))
  disk.fill(uploads)
  t.equal((await openCommandLine(t, first)('kill notes --force')).code, 0)
  t.notMatch(first.log(), /fatal Raft error|a child process died/)

  const waiter = await restart(uploads)
  const run = openCommandLine(t, waiter)
  await expectNotes(t, waiter, tokens)
  await untilWarned(waiter, /The disk of \S+ on a-1 is full: .* Largest: data directory of hog \([34]\d.* MiB\)/)
  t.equal((await waiter.api('/status')).status, 'ok')
  t.match(await run('status'), { code: 0, stderr: /is full: .* data directory of hog .*`waiter disk`/ })
  disk.fill(uploads)
  await untilServed(waiter, 'other')

  // Starts may have used up their half of the reserve.
  const reserve = disk.locate(`${disk.path}/reserve`)
  truncateSync(reserve, Math.min(statSync(reserve).size, MIB / 2))
  disk.fill(uploads)
  const freed = await run('disk --free')
  t.match(freed, { code: 0, stdout: /The disk is full.*data directory of hog.*1 MiB +data of ended instances of /s })
  t.strictSame([existsSync(disk.locate(uploads)), existsSync(notes)], [true, true], 'it never removes data')
  const name = /data of ended instances of (\S+)/.exec(freed.stdout)?.[1]
  t.match(await run(`data discard ${name}`), { code: 0, stdout: /files of 1 ended instance/ })
  t.equal(existsSync(notes), false)
  disk.fill(uploads)
  t.equal((await run('data remove hog --in-use')).code, 0)
  await untilWarned(waiter, /^$/)
  await untilServed(waiter, 'hog')
  await untilServed(waiter, 'other')
  await eventually(() => statSync(reserve).size > 0.04 * DISK_MIB * MIB || undefined, 'a full reserve', PATIENT)
}

async function recoverOneOfThree(t: Test, kind: DiskKind): Promise<void> {
  const hosts = createHosts(t)
  const a = await hosts.start('a')
  const [b, { disk, restart }] = await Promise.all([hosts.start('b', [a]), startSmall(t, hosts, 'c', kind, [a])])
  await untilVoters(a, ['a-1', 'b-1', 'c-1'])
  const run = openCommandLine(t, a)
  // Each host gets a data directory, because a new one goes to the host that runs least.
  const tokens = ['one', 'two', 'three']
  const paths: string[] = []
  for (const token of tokens) {
    await writeApp(a, token, { ...WITH_DATA, ...STAYING })
    paths.push((await untilServed(a, token)).data)
  }
  const place = paths.findIndex(path => path.startsWith(disk.path))
  const [hog = '', uploads] = [tokens[place], `${paths[place]}/uploads`]
  const written = await writeWhileFull(a, () => disk.fill(uploads))

  const c = await restart(uploads)
  await untilWarned(b, new RegExp(`on c-1 is full: .* data directory of ${hog} `))
  disk.fill(uploads)
  await eventually(
    async () => (await run('cluster transfer-leader c-1')).code === 0 || undefined,
    'c-1 to lead',
    PATIENT,
  )
  await untilServed(a, hog)
  await expectNotes(t, c, written)
  t.notMatch(JSON.stringify(await run(`status ${hog}`)), /data assign|unreachable/)
  const shown = await eventually(async () => {
    const { code, stdout } = await run('disk --json')
    return code === 0 ? JSON.parse(stdout) : undefined
  }, 'all hosts to answer')
  t.strictSame(shown.disks.map(({ node, lacks }: Record<string, string>) => `${node} ${lacks}`).sort(), [
    'a-1 null',
    'b-1 null',
    'c-1 space',
  ])
  disk.fill(uploads)
  t.equal((await run(`data remove ${hog} --in-use`)).code, 0)
  await untilWarned(b, /^$/)
}

/** The writes are acknowledged while one host is down, and then the other one with room is lost. */
async function keepTheOnlyCopy(t: Test, kind: DiskKind): Promise<void> {
  const hosts = createHosts(t)
  const a = await hosts.start('a')
  const [b, { disk, restart }] = await Promise.all([hosts.start('b', [a]), startSmall(t, hosts, 'c', kind, [a])])
  await untilVoters(a, ['a-1', 'b-1', 'c-1'])
  const filler = `${disk.path}/filler`
  await b.kill9()
  const written = await writeWhileFull(a, () => disk.fill(filler))
  await a.kill9()
  const [, behind] = await Promise.all([restart(filler), hosts.start('b', [a])])
  await expectNotes(t, behind, written)
}

async function outlastTheReserve(t: Test, kind: DiskKind): Promise<void> {
  const hosts = createHosts(t)
  writeFileSync(hosts.secretFile, '')
  const { disk, waiter } = await startSmall(t, hosts, 'a', kind)
  const filler = `${disk.path}/filler`
  disk.fill(filler)
  truncateSync(disk.locate(`${disk.path}/reserve`), 40_000)
  const written: string[] = []
  for (let status = 200; status === 200 && written.length < 100;) {
    disk.fill(filler)
    const token = `note-${written.length}`
    const write = { method: 'POST', path: `/token?token=${token}`, body: JSON.stringify(NOTE), isSentOnce: true }
    status = (await waiter.request(write)).status
    if (status === 200) written.push(token)
  }
  t.ok(written.length > 0 && written.length < 100, `${written.length} writes are acknowledged`)
  const isNamed = async () => {
    disk.fill(filler)
    return /The disk .* is full/.test((await waiter.request({ path: '/ready' })).text) || undefined
  }
  await eventually(isNamed, '/ready to name the disk', PATIENT)
  t.match(await warningsOf(waiter), /is full/)
  truncateSync(disk.locate(filler))
  await expectNotes(t, waiter, written)
}

for (const kind of ['tmpfs', 'ext4'] as const) {
  const lacksDevice = kind === 'ext4' && !existsSync('/dev/loop-control') && 'optional: needs loop devices'
  const long = skip || SKIPS_LONG_TESTS || lacksDevice
  const usual = kind === 'tmpfs' ? skip : long
  t.test(`${kind}: a single host with a full disk leads, restarts, names the cause, and recovers`, { skip: usual }, t =>
    recoverOneHost(t, kind),
  )
  t.test(`${kind}: one of three hosts has a full disk`, { skip: usual }, t => recoverOneOfThree(t, kind))
  t.test(`${kind}: a write survives with its only copy on a full disk`, { skip: usual }, t => keepTheOnlyCopy(t, kind))
  t.test(`${kind}: a host whose reserve is used up says so, and loses no write`, { skip: long }, t =>
    outlastTheReserve(t, kind),
  )
}

t.test('a data directory beyond its limit keeps its files, and serves again when its owner has made room', async t => {
  const environment = { WAITER_SCHEDULER_CONFIG__PROCESS__DATA_DIRECTORY_BYTES_MAX: String(MIB) }
  const waiter = await createHosts(t).start('a', [], [], { environment })
  await writeApp(waiter, 'shop', WITH_DATA)
  const { data } = await untilServed(waiter, 'shop')
  writeFileSync(join(data, 'orders'), 'kept')
  writeFileSync(join(data, 'uploads'), Buffer.alloc(2 * MIB, 'x'))
  await eventually(async () => /has more than 1 MiB/.test((await get(waiter, 'shop')).text) || undefined, 'a refusal')
  t.match(await openCommandLine(t, waiter)(`run shop -- rm ${data}/uploads`), { code: 0 })
  await untilServed(waiter, 'shop')
  t.equal(readFileSync(join(data, 'orders'), 'utf8'), 'kept')
})
