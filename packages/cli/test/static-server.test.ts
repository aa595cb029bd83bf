import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import { request } from '@waiter/testkit'
import t, { type Test } from 'tap'
import { STATIC_SERVER_TEXT } from '../src/deploy/static/server-texts.ts'
import { createFolder, type Files } from './support/folders.ts'

async function serve(
  t: Test,
  directory: string,
  files: Files,
  prefixes: readonly string[] = [],
  flags: readonly string[] = [],
) {
  const cwd = createFolder(t, { ...files, '.waiter/serve.mjs': STATIC_SERVER_TEXT })
  const env = {
    PORT0: '0',
    HOST: '127.0.0.1',
    WAITER_SERVICE_ID: directory,
    WAITER_USERNAME: 'waiter',
    WAITER_PASSWORD: 'right',
  }
  const child = spawn(process.execPath, ['.waiter/serve.mjs', ...flags, directory, ...prefixes], {
    cwd,
    env,
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  t.teardown(() => void child.kill())
  const port = Number(/\d+$/m.exec(String(await once(child.stdout, 'data')))?.[0])
  const get = (path: string, headers: Record<string, string> = {}, method = 'GET') =>
    request({ port, path, headers, method })
  return { cwd, get }
}

const HTML = { accept: 'text/html' }

t.test('a link finds a name with an accent in either form of Unicode', async t => {
  const { get } = await serve(t, '.', { 'index.html': '', 'cafe\u0301.txt': 'apart', 'th\u00e9.txt': 'composed' })
  for (const [name, text] of [
    ['café.txt', 'apart'],
    ['thé.txt', 'composed'],
  ] as const)
    for (const form of ['NFC', 'NFD']) t.equal((await get(encodeURI(`/${name.normalize(form)}`))).text, text)
})

t.test('a folder of static files', async t => {
  const script = 'let a = 1\n'.repeat(200)
  const { cwd, get } = await serve(t, '.', {
    'index.html': 'home',
    'about.html': 'about',
    'docs/index.html': 'docs',
    'é &#.txt': '0123456789',
    'app.js': script,
    'a.tar.gz': 'zip',
    '.secret': 'secret',
    'docs/.hidden/a.txt': 'secret',
    'docs/.well-known/a': 'secret',
    '.well-known/security.txt': 'contact',
    '.well-known/.secret': 'secret',
    '.well-known-not/a': 'secret',
  })
  symlinkSync('.secret', join(cwd, 'link'))
  const text = `/${encodeURIComponent('é &#.txt')}`
  const pages = {
    '/?a=/.b': 'home',
    '/about': 'about',
    '/docs/': 'docs',
    [text]: '0123456789',
    '/.well-known/security.txt': 'contact',
  }
  for (const [path, body] of Object.entries(pages)) t.equal((await get(path)).text, body, path)
  const hidden = [
    '/.secret',
    '/%2esecret',
    '/docs%2f..%2f.secret',
    '/docs/.hidden/a.txt',
    '/docs/.well-known/a',
    '/link',
  ]
  const more = [
    '/.well-known/.secret',
    '/.well-known/../.secret',
    '/.well-known-not/a',
    '/.waiter/serve.mjs',
    '//.secret',
  ]
  for (const path of [...hidden, ...more, '/absent', '/about.html/a'])
    t.equal((await get(path, HTML)).status, 404, path)
  for (const path of ['/%', '/%00']) t.equal((await get(path)).status, 400, path)
  t.equal((await get('/', {}, 'POST')).status, 405)
  t.match(await get('/docs?a=1'), { status: 301, headers: { location: './docs/?a=1' } })

  const plain = await get('/app.js', {}, 'HEAD')
  t.match(plain.headers, { 'content-type': 'text/javascript; charset=utf-8', 'content-length': '2000' })
  t.equal(gunzipSync((await get('/app.js', { 'accept-encoding': 'br, gzip' })).body).toString(), script)
  t.equal((await get('/app.js', { 'accept-encoding': 'gzip;q=0' })).text, script)
  t.equal((await get('/a.tar.gz', { 'accept-encoding': 'gzip' })).headers['content-encoding'], undefined)
  t.equal((await get('/app.js', { 'if-none-match': `W/${plain.headers['etag']}` })).status, 304)

  const ranges = { '0-0': '0', '7-': '789', '-2': '89', '8-99': '89', '0-1,3-4': '0123456789' }
  for (const [range, body] of Object.entries(ranges)) t.equal((await get(text, { range: `bytes=${range}` })).text, body)
  for (const range of ['5-2', '10-', '-0']) t.equal((await get(text, { range: `bytes=${range}` })).status, 416)
  t.equal((await get(text, { range: 'bytes=0-0', 'if-range': '"old"' })).status, 200)

  const built = await serve(t, 'dist', { 'dist/index.html': 'home', 'source.txt': 'secret' })
  symlinkSync('../source.txt', join(built.cwd, 'dist/link.txt'))
  t.match(await built.get('/orders/7', HTML), { status: 200, text: 'home' }, 'a browser gets the page for any route')
  t.match(await built.get('/orders/7'), { status: 404, headers: { 'cache-control': 'no-cache' } })
  for (const path of ['/old.js', '/.git/config', '/../source.txt', '/link.txt'])
    t.equal((await built.get(path, HTML)).status, 404, path)
  const cached = { 'if-none-match': String((await get('/')).headers['etag']) }
  t.equal((await built.get('/', cached)).status, 200, 'another version has another etag')
})

t.test('a site with a 404 page uses it, and a site without an index does not start', async t => {
  const { cwd, get } = await serve(t, 'dist', { 'dist/index.html': 'home', 'dist/404.html': 'lost' })
  t.match(await get('/orders/7', HTML), { status: 404, text: 'lost', headers: { 'cache-control': 'no-cache' } })
  const ended = spawnSync(process.execPath, ['.waiter/serve.mjs', 'build'], { cwd, encoding: 'utf8' })
  t.match(ended, { status: 1, stderr: /has no build\/index.html.*static: DIRECTORY/s })
})

t.test('a site under path prefixes', async t => {
  const files = { 'index.html': 'home', 'a.html': 'a', 'b.html': 'b', 'docs/b.html': 'inner b', 'c/index.html': 'c' }
  const { get } = await serve(t, '.', { ...files, '.secret': '', 'v2/a.html': 'old a' }, ['/docs', '/docs/v2'])
  const pages = { '/': 'home', '/docs/': 'home', '/docs/a': 'a', '/docs/b': 'inner b', '/docs/v2/a': 'a' }
  for (const [path, body] of Object.entries(pages)) t.equal((await get(path)).text, body, path)
  for (const [path, location] of Object.entries({ '/docs?x': './docs/?x', '/docs/c': './c/' }))
    t.match(await get(path), { status: 301, headers: { location } }, path)
  for (const path of ['/other/a', '/docsa', '/docs/docs/a', '/docs/.secret', '/docs/.waiter/serve.mjs'])
    t.equal((await get(path)).status, 404, path)
})

t.test('a private site answers only requests with the credentials of its service', async t => {
  const { get } = await serve(t, 'dist', { 'dist/index.html': 'home' }, ['/shop'], ['--private'])
  const basic = (password: string): string => `Basic ${Buffer.from(`waiter:${password}`).toString('base64')}`
  for (const name of ['authorization', 'x-waiter-authorization']) {
    t.equal((await get('/shop/', { authorization: 'Bearer theirs', [name]: basic('right') })).text, 'home', name)
    for (const password of ['wrong', '', 'rightright'])
      t.equal((await get('/', { [name]: basic(password) })).status, 401)
  }
  for (const path of ['/', '/absent']) t.equal((await get(path, {}, 'HEAD')).status, 401, path)
})
