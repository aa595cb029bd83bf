import { text } from 'node:stream/consumers'
import type { JsonObject } from '@waiter/documents'
import t, { type Test } from 'tap'
import { createFolder, writeFiles } from './support/folders.ts'
import { mockApi } from './support/mock-api.ts'

const STORED = { cmd: 'old', release: `sha256:${'0'.repeat(64)}`, cpus: 2, env: { OLD: 'a-stored-value' } }

/** Answers each read of the token with the next of `reads`. It refuses the first write as a conflict, and forbids the second. */
async function startCluster(t: Test, reads: JsonObject[]) {
  const calls: string[] = []
  const writes: JsonObject[] = []
  const command = await mockApi(t, async (request, response) => {
    const body = await text(request)
    const answer = (status: number, json: unknown) => void response.writeHead(status).end(JSON.stringify(json))
    const call = `${request.method} ${request.url?.split('?')[0]}`
    calls.push(call)
    if (call === 'GET /waiter-auth') return void response.end('al')
    if (call === 'GET /token') return answer(200, reads.length > 1 ? reads.shift() : reads[0])
    if (call.startsWith('HEAD /releases/') || call.endsWith(' /token-deployments')) return answer(200, { ahead: [] })
    if (call === 'POST /token-check') return answer(200, {})
    const status = call !== 'POST /token' ? 404 : writes.push(JSON.parse(body)) === 1 ? 412 : 403
    answer(status, { 'waiter-error': { status, message: 'No.' } })
  })
  return { command, calls, writes }
}

t.test('a dry run says where each key comes from, and changes nothing', async t => {
  const { command, calls } = await startCluster(t, [STORED])
  // The file and the stored token set values that the defaults have too.
  const folder = createFolder(t, { Procfile: 'web: ./serve', 'waiter-app.yaml': { mem: 512 } })
  const words = ['deploy', folder, '--name', 'shop', '--dry-run', '--env', 'NEW=a-flagged-value']
  const { origins } = JSON.parse((await command.runHere([...words, '--json'])).stdout)
  t.has(origins, {
    cmd: 'plan',
    cpus: 'stored token',
    mem: 'waiter-app.yaml',
    'env.OLD': 'stored token',
    'env.NEW': 'flag',
    'run-as-user': 'default for the code',
    'concurrency-level': 'default for deployments',
  })
  const { code, stdout, stderr } = await command.runHere(words)
  t.strictSame([code, stdout], [0, 'Procfile\n'])
  t.match(stderr, /^ {2}stored token +cpus: 2\n {2}flag +env\.NEW$/m)
  t.notMatch(stderr, /a-stored-value|a-flagged-value/)
  t.strictSame(
    calls.filter(call => /^(?:PUT|POST \/(?:token(?!-check)|builds))/.test(call)),
    [],
  )
})

t.test('a dry run refuses what would stop the deployment', async t => {
  const { command } = await startCluster(t, [{ ...STORED, 'data-directory': true }])
  t.match(await command.runHere(['deploy', createFolder(t, { Procfile: 'web: ./serve' }), '--name', 'shop', '-n']), {
    code: 1,
    stderr: /may run several instances/,
  })
})

t.test('a hint is printed once, and again when it changes or in a dry run', async t => {
  const folder = createFolder(t, { Procfile: 'web: ./serve', '.env.development.local': '' })
  const deploy = async (stored: JsonObject, ...flags: string[]) => {
    const { command, writes } = await startCluster(t, [stored])
    const { stderr } = await command.runHere(['deploy', folder, '--name', 'shop', ...flags])
    return { stderr, written: writes[0]! }
  }
  const first = await deploy(STORED)
  t.match(first.stderr, /Not uploaded.*secrets import shop < FILE$/ms)
  const second = await deploy(first.written)
  t.match(second.stderr, /^(?!.*Not uploaded).*To read 1 earlier hint again, add --dry-run/s)
  t.match((await deploy(first.written, '--dry-run')).stderr, /Not uploaded/)
  writeFiles(folder, { '.env': '', '.env.production.local': '' })
  t.match((await deploy(first.written)).stderr, /^(?!.*earlier hint).*import shop < \S+\.env\.production\.local/s)
})

t.test('after a conflict, the token is composed from the stored one again', async t => {
  const stored = { ...STORED, keep: ['uploads'], 'data-directory': true, 'single-instance': true }
  const { command, writes } = await startCluster(t, [stored, stored, stored, { ...stored, cpus: 3 }])
  await command.runHere(['deploy', createFolder(t, { Procfile: 'web: ./serve' }), '--name', 'shop'])
  t.strictSame(
    writes.map(({ cmd, cpus }) => [cmd, cpus]),
    [
      ['./serve', 2],
      ['./serve', 3],
    ],
  )
})
