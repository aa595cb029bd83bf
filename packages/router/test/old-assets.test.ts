import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer, type IncomingHttpHeaders } from 'node:http'
import { connect } from 'node:http2'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { pinnedVersionOf, type ServiceDefinition, STORE_PREFIXES } from '@waiter/services'
import { eventually } from '@waiter/testkit'
import t, { type Test } from 'tap'
import { SizedCache } from '../src/assets/sized-cache.ts'
import { exampleView, startTestRouter } from './support/started-router.ts'

const SITE = { cmd: `exec "\${WAITER_NODE:-node}" .waiter/serve.mjs dist /docs` }
const FROM_PAGE = { referer: 'http://shop/' }
const releaseOf = (version: number): string => `sha256:${String(version).repeat(64)}`
const scriptOf = (version: number | string): string => `/assets/page${version}-0a1b2c3d.js`

function pack(t: Test, files: Record<string, string>): Buffer {
  const cwd = mkdtempSync(join(tmpdir(), 'waiter-assets-'))
  t.teardown(() => rmSync(cwd, { recursive: true }))
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(cwd, path)), { recursive: true })
    writeFileSync(join(cwd, path), text)
  }
  return execFileSync('tar', ['--sort=name', '-czf', '-', '.'], { cwd })
}

/**
 * Starts a router whose leader starts any service at once. Each version serves only its own script.
 *
 * @param files the content of each version's release
 */
async function begin(t: Test, keys: object, files?: (version: number) => Record<string, string>) {
  const reads: string[] = []
  async function* read(id: string) {
    reads.push(id.at(-1)!)
    yield pack(t, files!(Number(id.at(-1))))
  }
  const { router, link, store, call, port } = await startTestRouter(t, {
    releases: { find: async () => new Map(), read },
  } as object)
  const [starts, seen] = [[] as string[], [] as { url: string | undefined; headers: IncomingHttpHeaders }[]]
  const pinned = new Set<string>()
  const reply = { missing: 404, oldMissing: 0, type: 'text/html', rule: 'max-age=60' }
  link.needService = async (definition: ServiceDefinition) => {
    const { version } = definition.effective
    const isPinned = pinnedVersionOf(definition.core) !== undefined
    const backend = createServer(({ url, headers }, response) => {
      if (isPinned) seen.push({ url, headers })
      if (url !== scriptOf(version!))
        response
          .writeHead((isPinned && reply.oldMissing) || reply.missing, { 'content-type': reply.type })
          .end(`page ${version}`)
      else
        response
          .writeHead(200, { 'content-type': 'text/javascript', 'set-cookie': 'a=b', 'cache-control': reply.rule })
          .end(`code ${version}`)
    }).listen(0, '127.0.0.1')
    t.teardown(() => void backend.close().closeAllConnections())
    if (isPinned) starts.push(version!)
    if (isPinned) pinned.add(definition.id)
    await once(backend, 'listening')
    const place = { instanceId: 'i', host: '127.0.0.1', port: (backend.address() as AddressInfo).port }
    const lease = { ...place, slots: 1, startedAtMs: 0, expired: false, extraPorts: [], logDirectory: null }
    const upserts = [{ definition, leases: [lease], summary: exampleView('x').summary }]
    router.table.applyAssignment({ isFull: false, upserts, removals: [] })
  }
  // A router asks the leader for a service at most once a second.
  router.table.need = ({ definition, leases }) => void (leases.size === 0 && link.needService(definition))
  router.table.follow = () => false
  let record: object | undefined
  const write = async (version: number, more: object = {}): Promise<void> => {
    const own = { cmd: 'serve', cpus: 0.1, mem: 64, 'run-as-user': 'alice', 'permitted-user': '*', owner: 'alice' }
    const written = { version: String(version), 'last-update-time': Date.now(), 'fallback-period-secs': 0 }
    record = { ...own, ...written, ...(files && { release: releaseOf(version) }), ...keys, ...more, previous: record }
    const key = `${STORE_PREFIXES.tokens}shop`
    await store.compareAndSet(key, (await store.get(key))?.version ?? 0, JSON.stringify(record))
  }
  for (const version of [1, 2, 3]) await write(version)
  const send = (path: string, headers: object = {}, method = 'GET') =>
    call({ path, method, headers: { host: 'shop', ...headers } })
  const get = async (...args: Parameters<typeof send>): Promise<string> => {
    const { status, text } = await send(...args)
    return `${status} ${text}`
  }
  const stopOld = (): void => router.table.applyAssignment({ isFull: false, upserts: [], removals: [...pinned] })
  const countLoad = (): number[] => [...pinned].map(id => router.table.get(id)!.loadRow().total)
  return { port, reads, starts, seen, reply, write, send, get, stopOld, countLoad }
}

t.test('a static site gets its old files from the releases, and no old code runs', async t => {
  const w = await begin(t, SITE, n => ({ [`dist${scriptOf(n)}`]: `file ${n}`, 'dist/app.js': '', 'a-0a1b2c3d.js': '' }))
  t.strictSame(await Promise.all([1, 1, 2, 3].map(n => w.get(scriptOf(n)))), [
    '200 file 1',
    '200 file 1',
    '200 file 2',
    '200 code 3',
  ])
  t.match(await w.send(`/docs${scriptOf(1)}?v=1`), {
    text: 'file 1',
    headers: { 'content-type': /^text\/javascript/, 'cache-control': /^private/ },
  })
  for (const path of [scriptOf('x'), scriptOf('y'), '/app.js', '/a-0a1b2c3d.js', `/other${scriptOf(1)}`])
    t.equal(await w.get(path), '404 page 3', path)
  t.strictSame([await w.get(scriptOf(1), {}, 'HEAD'), await w.get(scriptOf(1), {}, 'POST')], ['200 ', '404 page 3'])
  t.strictSame([w.reads, w.starts], [['2', '1'], []])

  const session = connect(`http://127.0.0.1:${w.port}`)
  t.teardown(() => session.destroy())
  const overHttp2 = async (path: string) =>
    (await session.request({ ':path': path, ':authority': 'shop' }).toArray()).join('')
  t.strictSame([await overHttp2(scriptOf(1)), await overHttp2(scriptOf('x'))], ['file 1', 'page 3'])

  await w.write(3, { 'end-old-assets': ['1'] })
  await eventually(async () => (await w.get(scriptOf(1))) === '404 page 3' || undefined, 'the version to end')
  t.equal(await w.get(scriptOf(2)), '200 file 2')
})

t.test("a server's files replace its page for unknown paths, even if its old code may not run", async t => {
  const files = (n: number) => ({ [`dist${scriptOf(n)}`]: `file ${n}`, ...(n === 1 && { 'dist/index.html': '' }) })
  const w = await begin(t, { 'single-instance': true }, files)
  w.reply.missing = 200
  t.strictSame([await w.get(scriptOf(1)), await w.get(scriptOf(2)), w.starts], ['200 file 1', '200 page 3', []])
  t.equal(await w.get(scriptOf(1), { accept: 'text/html' }), '200 page 3', 'a page may have such a name')
  w.reply.missing = 401
  t.equal(await w.get(scriptOf(1)), '401 page 3', "the application's own login holds")
})

t.test("a server's dependencies are not read once its assets have been found", async t => {
  const late = { 'node_modules/a/index.js': '', [`public${scriptOf('late')}`]: 'late' }
  const w = await begin(t, {}, n => ({ ...late, ...(n === 2 && { '.next/static/a.js': 'early' }) }))
  t.strictSame([await w.get('/_next/static/a.js'), await w.get(scriptOf('late'))], ['200 early', '200 late'])
  await w.write(3, { 'end-old-assets': ['1'] })
  await eventually(async () => (await w.get(scriptOf('late'))) === '404 page 3' || undefined, 'version 2 to lack it')
})

t.test('old code is asked once for an asset, and learns nothing about the caller', async t => {
  const w = await begin(t, {})
  const headers = { ...FROM_PAGE, cookie: 'session=1', authorization: 'Bearer of-the-application', 'x-key': '1' }
  const answers = await Promise.all([1, 2, 3].map(() => w.send(`${scriptOf(1)}?key=1`, headers)))
  t.strictSame(
    new Set(answers.map(({ text, headers }) => `${text} ${headers['set-cookie']}`)),
    new Set(['code 1 undefined']),
  )
  t.strictSame(
    w.seen.map(({ url }) => url),
    [scriptOf(1), scriptOf(1)],
  )
  t.notMatch(JSON.stringify(w.seen), /session=1|of-the-application|x-key|x-waiter-auth-principal/)
  w.stopOld()
  t.strictSame([await w.get(scriptOf(1)), w.starts], ['200 code 1', ['2', '1']], 'the asset is kept')

  w.reply.rule = 'private'
  t.strictSame([await w.get(scriptOf(2)), await w.get(scriptOf(2)), w.seen.length], ['200 code 2', '200 code 2', 4])
  t.strictSame([await w.get('/assets/logo-0a1b2c3d.png'), w.seen.length], ['404 page 3', 4], 'no picture')
})

t.test('old code that answers every path with a text has no such assets, and is not started again', async t => {
  const w = await begin(t, {})
  Object.assign(w.reply, { oldMissing: 200, type: 'text/plain' })
  t.equal(await w.get(scriptOf('a')), '404 page 3')
  w.stopOld()
  t.strictSame([await w.get(scriptOf('b')), w.starts], ['404 page 3', ['2', '1']])
})

t.test('a scanner starts each version once, keeps none running, and does not lock out open pages', async t => {
  const w = await begin(t, {})
  t.equal(await w.get(scriptOf('a')), '404 page 3')
  await w.get(scriptOf('b'))
  t.strictSame([w.starts, w.seen.length, w.countLoad()], [['2', '1'], 4, [1, 1]])
  for (const name of 'cde') {
    w.stopOld()
    await w.get(scriptOf(name))
  }
  t.equal(w.starts.length, 2)
  t.equal(await w.get(scriptOf(1), FROM_PAGE), '200 code 1')
  w.starts.length = 0
  for (const name of 'ffghijk') {
    w.stopOld()
    await w.get(scriptOf(name), FROM_PAGE)
  }
  t.equal(w.starts.join(''), '212121', 'one that poses as a page gets three starts')
})

t.test('the cache drops what was used least recently', async t => {
  const cache = new SizedCache<string>(10)
  for (const key of 'ab') cache.set(key, key, 4)
  cache.get('a')
  cache.set('c', 'c', 4)
  t.strictSame(
    [...'abc'].map(key => cache.get(key)),
    ['a', undefined, 'c'],
  )
})
