import { eventually, fastKitchenCommand } from '@waiter/testkit'
import t from 'tap'
import { createCommandLine } from '../../packages/cli/test/support/command-line.ts'
import { createFolder } from '../../packages/cli/test/support/folders.ts'
import { describeService, postToken } from '../support/services.ts'
import { shareWaiter } from '../support/shared-waiter.ts'

const START_SECS = 0.5
/** Answers like a Socket.IO server that knows no session. */
const SERVER = `require('node:http').createServer((request, response) =>
  response.writeHead(request.url.includes('sid=') ? 400 : 200).end()).listen(process.env.PORT)`

const waiter = await shareWaiter()
const statusOf = async (name: string) =>
  JSON.parse((await waiter.request({ path: `/explain?name=${name}` })).text).status

t.test('the status says that instances split sessions', async t => {
  const cli = createCommandLine(waiter.url)
  t.teardown(() => cli.remove())
  const folder = createFolder(t, {
    'server.js': SERVER,
    'waiter-app.yaml': `build: ""\ncmd: exec "$WAITER_NODE" server.js\nmem: 128\ncpus: 0.1\nmin-instances: 2\n`,
  })
  const { code } = await cli.runHere(['deploy', folder, '--name', 'chat'])
  t.equal(code, 0)

  const poll = () => waiter.request({ path: '/socket.io/?EIO=4&sid=x', headers: { 'x-waiter-token': 'chat' } })
  const split = await eventually(async () => {
    await poll()
    const status = await statusOf('chat')
    return status.cause === 'split-sessions' ? status : undefined
  }, 'the status to name the split')
  t.match(split.remedy, 'max-instances')
})

t.test('the delay includes a cold start', async t => {
  await postToken(waiter, 'cold', describeService(`sleep ${START_SECS}; ${fastKitchenCommand()}`))
  t.equal((await waiter.request({ headers: { 'x-waiter-token': 'cold' } })).status, 200)
  const delayMs = await eventually(async () => (await statusOf('cold'))['p99-delay-ms'], 'the delay to be reported')
  t.ok(delayMs >= START_SECS * 1_000)
})

t.test('a terminal says that a token with only secrets has nothing deployed', async t => {
  const cli = createCommandLine(waiter.url)
  t.teardown(() => cli.remove())
  t.equal((await cli.runHere(['secrets', 'set', 'early', 'KEY', '--create'], { stdin: 'value' })).code, 0)
  const row = await eventually(
    async () => /^early .*/ms.exec((await cli.runHere(['status'], { columns: 100 })).stdout)?.[0],
    'the token to be listed',
  )
  t.match(row, 'Nothing is deployed yet.')
  t.match((await cli.runHere(['status', '--json'])).stdout, /"missing-parameters":\s*\[[^\]]*"cmd"/)
})

t.test('explain shows what visitors wait in a queue, and in a pipe on standard error', async t => {
  const cli = createCommandLine(waiter.url)
  const visitors = new AbortController()
  t.teardown(() => {
    visitors.abort()
    cli.remove()
  })
  const server = `require('node:http').createServer((q, s) => q.url === '/hold' || s.end()).listen(process.env.PORT0)`
  const service = describeService(`exec '${process.execPath}' -e "${server}"`)
  await postToken(waiter, 'queue', { ...service, 'concurrency-level': 1, 'max-instances': 1 })
  const headers = { 'x-waiter-token': 'queue' }
  await waiter.request({ headers })
  const hold = () => fetch(`${waiter.url}/hold`, { headers, signal: visitors.signal })
  void Promise.allSettled([hold(), hold()])
  const piped = await eventually(async () => {
    const run = await cli.runHere(['explain', 'queue'])
    return run.stderr.includes('waiter: visitors waited') ? run : undefined
  }, 'the delay to be shown')
  t.notMatch(piped.stdout, /^Delay/m)
  t.match((await cli.runHere(['explain', 'queue'], { columns: 100 })).stdout, /^Delay +visitors waited/m)
})
