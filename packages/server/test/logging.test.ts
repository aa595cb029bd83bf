import { execFile } from 'node:child_process'
import { existsSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { eventually } from '@waiter/testkit'
import t from 'tap'
import { createLogger } from '../src/logging.ts'

/** Logs in a process of its own that ends at once. */
function logAndExit(path: string, before = ''): Promise<{ readonly code: number; readonly stderr: string }> {
  const module = new URL('../src/logging.ts', import.meta.url).href
  const program = `
    import { createLogger } from ${JSON.stringify(module)}
    const log = createLogger('test', 'info', { kind: 'file', path: ${JSON.stringify(path)}, bytesMax: 1000000 })
    ${before}
    for (const word of ['one', 'two', 'three']) log.info({}, word)
    process.exit(7)`
  const { promise, resolve } = Promise.withResolvers<{ code: number; stderr: string }>()
  execFile(process.execPath, ['--input-type=module', '--eval', program], { timeout: 30_000 }, (error, _, stderr) =>
    resolve({ code: Number(error?.code ?? 0), stderr }),
  )
  return promise
}

t.test('a process that ends at once writes its last lines', async t => {
  const path = join(t.testdir(), 'logs', 'waiter.log')
  t.strictSame(await logAndExit(path), { code: 7, stderr: '' })
  const lines = readFileSync(path, 'utf8').trim().split('\n')
  const words = lines.map(line => JSON.parse(line).msg)
  t.strictSame(new Set(words), new Set(['one', 'two', 'three']), 'a write under way may end after the last ones')
})

t.test('a process that ends during a write keeps each line once', async t => {
  const path = join(t.testdir(), 'waiter.log')
  const awaitFirstLine = `
    log.info({}, 'zero')
    while (process.getBuiltinModule('node:fs').statSync(${JSON.stringify(path)}).size === 0) await new Promise(setImmediate)`
  t.strictSame(await logAndExit(path, awaitFirstLine), { code: 7, stderr: '' })
  const lines = readFileSync(path, 'utf8').trim().split('\n')
  t.strictSame(lines.map(line => JSON.parse(line).msg).sort(), ['one', 'three', 'two', 'zero'])
})

t.test('the log keeps one older file', async t => {
  const path = join(t.testdir(), 'waiter.log')
  const log = createLogger('test', 'info', { kind: 'file', path, bytesMax: 1 })
  for (const word of ['one', 'two', 'three']) {
    log.info({}, word)
    await eventually(() => (existsSync(path) && readFileSync(path, 'utf8').includes(`"${word}"`)) || undefined, word)
  }
  t.equal(JSON.parse(readFileSync(`${path}.1`, 'utf8')).msg, 'two')
  t.notOk(existsSync(`${path}.2`))
})

t.test('a full disk drops lines, but does not prevent the process from exiting', async t => {
  t.strictSame(await logAndExit('/dev/full'), { code: 7, stderr: '' })
})

t.test('secrets do not reach the log', async t => {
  const path = join(t.testdir(), 'logs', 'waiter.log')
  const log = createLogger('test', 'info', { kind: 'file', path, bytesMax: 1_000_000 })
  const secret = 'do-not-tell'
  log.info(
    {
      clusterSecret: secret,
      password: secret,
      authorization: secret,
      'x-waiter-authorization': secret,
      cookie: secret,
      start: { clusterSecret: secret, port: 1 },
      headers: { authorization: secret, cookie: secret, 'x-waiter-authorization': secret, accept: 'text/html' },
      instance: { password: secret },
    },
    'with secrets',
  )
  log.debug({}, 'not asked for')
  log.warn({ err: new Error('something broke') }, 'an error')
  const lines = await eventually(() => {
    const found = existsSync(path) ? readFileSync(path, 'utf8').trim().split('\n') : []
    return found.length === 2 ? found : undefined
  }, 'two lines')
  const [first, second] = lines.map(line => JSON.parse(line))
  t.notMatch(lines.join(), secret)
  t.match(first, { name: 'test', msg: 'with secrets', start: { port: 1 }, headers: { accept: 'text/html' } })
  t.equal(first.headers.authorization, '[Redacted]')
  t.match(second, { msg: 'an error', err: { message: 'something broke', stack: String } })
  t.ok(statSync(path).size < 2_000)
})
