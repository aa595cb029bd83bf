import { startWaiter } from '@waiter/testkit'
import { startFakeCluster } from '@waiter/testkit/kubernetes'
import t from 'tap'
import { createCommandLine } from '../../packages/cli/test/support/command-line.ts'

const SERVER =
  "require('http').createServer((q, s) => s.end(process.env.COLOUR)).listen(process.env.PORT, process.env.HOST)"
const cluster = await startFakeCluster({ images: { 'team/shop:1': { command: ['node', '-e', SERVER] } } })
const waiter = await startWaiter({
  args: ['--nodes', '1', '--workers', '1'],
  config: { 'scheduler-config': { kind: 'kubernetes', kubernetes: { kubeconfig: cluster.kubeconfigPath } } },
})
const { runHere: run, remove } = createCommandLine(waiter.url)
t.teardown(async () => {
  await waiter.stop()
  await cluster[Symbol.asyncDispose]()
  remove()
})

t.test('an image runs on Kubernetes under its own name', async t => {
  const first = await run(['deploy', '--image', 'team/shop:1', '--env', 'COLOUR=red', '--public'])
  t.strictSame([first.code, first.stdout], [0, `http://shop.localhost:${waiter.port}/\n`], 'it prints the URL', first)
  t.equal((await waiter.request({ path: '/', headers: { host: `shop.localhost:${waiter.port}` } })).text, 'red')
  const missing = await run(['deploy', '--image', 'team/gone:1'])
  t.match(missing, { code: 1, stdout: /^$/, stderr: /gone:1/ })
})

t.test('a wrong command line is refused', async t => {
  t.match(await run(['deploy', 'shop', '--image', 'shop']), { code: 2, stderr: /write --name shop/ })
  t.match(await run(['deploy', '--image', 'shop', '--port', '0']), { code: 2, stderr: /from 1 to 65535/ })
})
