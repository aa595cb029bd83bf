import { eventually, fastKitchenCommand, startWaiter } from '@waiter/testkit'
import t from 'tap'
import { createCommandLine } from '../../packages/cli/test/support/command-line.ts'
import { createFolder } from '../../packages/cli/test/support/folders.ts'
import { describeService, postToken } from '../support/services.ts'

const START_SECS = 0.5
/** Answers like a Socket.IO server that knows no session. */
const SERVER = `require('node:http').createServer((request, response) =>
  response.writeHead(request.url.includes('sid=') ? 400 : 200).end()).listen(process.env.PORT)`

const waiter = await startWaiter()
t.teardown(() => waiter.stop())
const statusOf = async (name: string) =>
  JSON.parse((await waiter.request({ path: `/explain?name=${name}` })).text).status

t.test('deploy and status say that instances split sessions', async t => {
  const cli = createCommandLine(waiter.url)
  t.teardown(() => cli.remove())
  const folder = createFolder(t, {
    'package.json': { dependencies: { 'socket.io': '4' } },
    'server.js': SERVER,
    'waiter-app.yaml': `build: ""\ncmd: exec "$WAITER_NODE" server.js\nmem: 128\ncpus: 0.1\nmin-instances: 2\n`,
  })
  const { code, stderr } = await cli.runHere(['deploy', folder, '--name', 'chat'])
  t.equal(code, 0)
  t.match(stderr, /^chat: Several instances may run under load, and socket\.io keeps/m)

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
