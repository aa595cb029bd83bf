import { createHash, randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { eventually, residentBytes, type StartedWaiter, startWaiter } from '@waiter/testkit'
import t from 'tap'
import { createCommandLine } from '../../packages/cli/test/support/command-line.ts'
import { idOf, makeArchive, makeTar } from '../../packages/releases/test/make-archive.ts'
import { describeService, errorOf } from '../support/services.ts'
import { createHosts, untilVoters } from '../support/several-hosts.ts'

const MIB = 2 ** 20
const as = (user: string) => ({ authorization: `Bearer key-of-${user}`, accept: 'application/json' })
const archiveOf = (content: string): Buffer => makeArchive([{ path: 'index.html', content }])
const pathOf = (archive: Buffer, token: string): string => `/releases/${idOf(archive)}?token=${token}`
const filesOf = ({ dataDirectory }: StartedWaiter): string[] =>
  existsSync(join(dataDirectory, 'archives')) ? readdirSync(join(dataDirectory, 'archives')) : []
const fileOf = ({ dataDirectory }: StartedWaiter, archive: Buffer): string =>
  join(dataDirectory, 'archives', `${idOf(archive).slice('sha256:'.length)}.tar.gz`)
const tokenOf = (archive: Buffer, changes = {}): string =>
  JSON.stringify(describeService('true', { release: idOf(archive), ...changes }))

t.test('one server with several users', async t => {
  const keys = ['alice', 'bob', 'eve'].map(user => ({
    user,
    sha256: createHash('sha256').update(`key-of-${user}`).digest('hex'),
  }))
  await using waiter = await startWaiter({
    config: {
      'authenticator-config': { kind: 'api-keys', 'api-keys': { keys } },
      'release-config': { 'limit-bytes-per-owner': 300 * MIB },
    },
  })
  const upload = (user: string, token: string, body: Buffer) =>
    waiter.request({ method: 'PUT', path: pathOf(body, token), headers: as(user), body })
  const ask = async (user: string, token: string, archive: Buffer) =>
    (await waiter.request({ method: 'HEAD', path: pathOf(archive, token), headers: as(user) })).status
  const post = (user: string, path: string, body = '') =>
    waiter.request({ method: 'POST', path, headers: as(user), body })
  /** Begins an upload that announces `bytes`, and sends only its first part. */
  const begin = (bytes: number) => {
    const socket = connect(waiter.port, '127.0.0.1').setEncoding('utf8')
    const head = { ...as('alice'), host: 'localhost', 'content-length': bytes }
    const lines = Object.entries(head).map(([name, value]) => `${name}: ${value}\r\n`)
    socket.write(`PUT ${pathOf(archiveOf(''), 'shop')} HTTP/1.1\r\n${lines.join('')}\r\nfirst part`)
    return socket
  }

  await t.test('an interrupted upload leaves nothing behind', async t => {
    const socket = begin(MIB)
    await eventually(async () => filesOf(waiter).length === 1 || undefined, 'a temporary file')
    socket.destroy()
    await eventually(async () => filesOf(waiter).length === 0 || undefined, 'its removal')
    t.equal(await ask('alice', 'shop', archiveOf('')), 404)
  })

  await t.test('an archive beyond the limit or the quota is refused before its body has arrived', async t => {
    for (const [bytes, answer] of [
      [513 * MIB, /^HTTP\/1.1 413 .*more than 512 MiB when it is compressed/s],
      [301 * MIB, /^HTTP\/1.1 403 .*releases of alice use 0 bytes of 300 MiB/s],
    ] as const) {
      const socket = begin(bytes)
      t.match((await once(socket, 'data'))[0], answer)
      socket.destroy()
    }
    t.strictSame(filesOf(waiter), [])
  })

  await t.test('a bad archive gets a clear error and leaves nothing behind', async t => {
    for (const [archive, status, message] of [
      [makeArchive([{ path: '../evil' }]), 400, /"..\/evil" of the release points outside the folder/],
      [makeArchive([{ path: 'a', type: 'SymbolicLink', linkpath: '/etc' }]), 400, /can point outside the folder/],
      [makeArchive([{ path: 'huge', size: 3 * 1024 * MIB }]), 413, /more than 2 GiB when it is unpacked/],
      [Buffer.alloc(0), 400, /not a valid tar.gz archive/],
    ] as const) {
      const answer = await upload('alice', 'shop', archive)
      t.equal(answer.status, status)
      t.match(errorOf(answer).message, message)
    }
    t.strictSame(filesOf(waiter), [])
  })

  const [first, second] = [archiveOf('first'), archiveOf('second')]
  await t.test('a hash is no permission', async t => {
    t.equal((await upload('alice', 'shop', first)).status, 201)
    t.equal((await post('alice', '/token?token=shop', tokenOf(first, { editor: 'eve' }))).status, 200)
    const answers = [ask('alice', 'other', first), ask('eve', 'shop', first), ask('eve', 'own', first)]
    t.strictSame(await Promise.all(answers), [200, 200, 404])
    t.match(errorOf(await upload('bob', 'shop', second)).message, /shop is owned by alice/)
    t.match(errorOf(await post('bob', '/token?token=stolen', tokenOf(first))).message, /You have not uploaded/)
    t.equal((await waiter.request({ path: `/cluster/releases/${idOf(first)}`, headers: as('bob') })).status, 403)
    t.equal((await upload('eve', 'shop', second)).status, 201)
    t.equal((await post('eve', '/token?token=shop', tokenOf(second, { editor: 'eve' }))).status, 200)
    t.equal(await ask('alice', 'shop', second), 200, "the owner may use an editor's release")
  })

  await t.test("giving a token away and remaining its editor does not open the new owner's releases", async t => {
    const gift = { editor: 'bob', 'run-as-user': '*' }
    const write = async (user: string, changes: object) =>
      (await post(user, '/token?token=gift', tokenOf(first, { ...gift, ...changes }))).status
    t.equal(await write('bob', { release: undefined }), 200)
    t.equal(await write('bob', { release: undefined, owner: 'alice' }), 200)
    t.equal(await ask('bob', 'gift', first), 404)
    t.equal(await write('bob', { owner: 'alice' }), 400)
    t.equal(await write('alice', { editor: undefined }), 200)
    t.equal(await write('alice', { release: undefined, owner: 'bob' }), 200)
    t.equal(await write('bob', { release: undefined, owner: 'alice' }), 200)
    t.equal(await write('bob', { owner: 'alice' }), 400, 'nor does giving a token back')
  })

  await t.test('history marks a version whose archive is gone, and rollback refuses it', async t => {
    rmSync(fileOf(waiter, first))
    const history = await waiter.request({ path: '/token-versions?token=shop', headers: as('alice') })
    const reasons = JSON.parse(history.text).map(({ reason }: { reason: string | null }) => reason?.split(':')[0])
    t.strictSame(reasons, [undefined, 'Its release is gone'])
    const refused = await post('alice', '/token-rollback?token=shop')
    t.equal(refused.status, 409)
    t.match(errorOf(refused).message, /Its release is gone/)
    t.equal(await ask('alice', 'shop', first), 404)
    await upload('alice', 'shop', first)
    t.equal((await post('alice', '/token-rollback?token=shop')).status, 200)
  })

  await t.test('an upload of 250 MiB adds at most 64 MiB to the router', async t => {
    // A gzip file may consist of several members, so one compressed block can be repeated.
    const block = gzipSync(randomBytes(MIB), { level: 0 })
    const head = gzipSync(makeTar([{ path: 'video', size: 250 * MIB }]).subarray(0, 512))
    const archive = Buffer.concat([head, ...Array(250).fill(block), gzipSync(Buffer.alloc(1024))])
    const { pid } = waiter.processes('router')[0]!
    const before = residentBytes(pid)!
    t.equal((await upload('bob', 'videos', archive)).status, 201)
    const peak = 1024 * Number(/VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1])
    t.ok(peak - before <= 64 * MIB, `the router grew by ${Math.round((peak - before) / MIB)} MiB`)
  })
})

t.test('three hosts', async t => {
  const hosts = createHosts(t)
  const a = await hosts.start('a')
  const early = archiveOf('early')
  await a.request({ method: 'PUT', path: pathOf(early, 'early'), body: early })
  const [b, c] = await Promise.all([hosts.start('b', [a]), hosts.start('c', [a])])
  await untilVoters(a, ['a-1', 'b-1', 'c-1'])
  const archive = makeArchive([{ path: 'data', content: randomBytes(MIB).toString('hex') }])

  await t.test('hosts that join later fetch the archives by themselves', async t => {
    await eventually(async () => [b, c].every(host => existsSync(fileOf(host, early))) || undefined, 'two copies')
    t.strictSame(filesOf(c), filesOf(a))
  })

  await t.test('losing the leader and its disk right after an upload loses nothing', async t => {
    t.equal((await a.request({ method: 'PUT', path: pathOf(archive, 'shop'), body: archive })).status, 201)
    await a.kill9()
    rmSync(fileOf(a, archive))
    const write = { method: 'POST', path: '/token?token=shop', body: tokenOf(archive) }
    await eventually(async () => (await b.request(write)).status === 200 || undefined, 'a token that names it')
    await eventually(async () => [b, c].every(host => existsSync(fileOf(host, archive))) || undefined, 'two copies')
    t.ok(readFileSync(fileOf(c, archive)).equals(archive))
  })

  await t.test('a backup carries the archives, and a restore without them names the tokens', async t => {
    await using fresh = await startWaiter()
    const [from, to] = [createCommandLine(b.url), createCommandLine(fresh.url)]
    t.teardown(() => {
      from.remove()
      to.remove()
    })
    const [whole, bare, cut, shared] = ['whole', 'bare', 'cut', 'shared'].map(hosts.directoryOf) as string[]
    const restore = (...args: string[]) => to.runHere(['cluster', 'restore', ...args])
    t.match(await from.runHere(['cluster', 'snapshot', whole]), { code: 0, stdout: /Saved the code of 2 releases/ })
    t.match(await from.runHere(['cluster', 'snapshot', bare, '--releases', shared]), { code: 0 })
    writeFileSync(cut, readFileSync(whole).subarray(0, -1))
    t.match(await restore(cut), { code: 1, stderr: /the archive of the release .* is damaged or cut off/ })
    t.match(await restore(bare), { code: 0, stderr: /Deploy them again: shop/ })
    for (const args of [[whole], [bare, '--releases', shared]]) {
      const restored = await restore('--force', ...args)
      t.match(restored, { code: 0, stdout: /Restored the code of \d release/, stderr: /^$/ })
      t.ok(readFileSync(fileOf(fresh, archive)).equals(archive))
      rmSync(fileOf(fresh, archive))
    }
  })
})
