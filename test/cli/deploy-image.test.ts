// Too long for CI, which has packages/cli/test/deploy-image.test.ts and test/containers/both-engines/builds.test.ts.
import { join } from 'node:path'
import { startWaiter } from '@waiter/testkit'
import { startFakeCluster } from '@waiter/testkit/kubernetes'
import t from 'tap'
import { createCommandLine } from '../../packages/cli/test/support/command-line.ts'
import { writeFiles } from '../../packages/cli/test/support/folders.ts'

const SERVER =
  "require('http').createServer((q, s) => s.end(process.env.COLOUR)).listen(process.env.PORT, process.env.POD_IP)"
const cluster = await startFakeCluster({ images: { 'team/shop:1': { command: ['node', '-e', SERVER] } } })
const waiter = await startWaiter({
  args: ['--nodes', '1', '--workers', '1'],
  config: { 'scheduler-config': { kind: 'kubernetes', kubernetes: { kubeconfig: cluster.kubeconfigPath } } },
})
const { runHere: run, directory, remove } = createCommandLine(waiter.url)
t.teardown(async () => {
  await waiter.stop()
  await cluster[Symbol.asyncDispose]()
  remove()
})

t.test('an image runs on Kubernetes under its own name', async t => {
  const first = await run(['deploy', '--image', 'team/shop:1', '--env', 'COLOUR=red', '--public'])
  t.strictSame([first.code, first.stdout], [0, `http://shop.localhost:${waiter.port}/\n`], 'it prints the URL', first)
  t.equal((await waiter.request({ path: '/', headers: { host: `shop.localhost:${waiter.port}` } })).text, 'red')
  t.match(
    await run(['deploy', '--image', 'team/shop:1', '--watch-secs', '0']),
    { code: 0, stderr: /Always/ },
    'the nodes ask for the tag again',
  )
  const missing = await run(['deploy', '--image', 'team/gone:1'])
  t.match(missing, { code: 1, stdout: /^$/, stderr: /gone:1/ })
})

t.test('an image is tried under a tag, and promoted', async t => {
  const get = async (name: string) => (await waiter.request({ headers: { host: `${name}.localhost` } })).text
  const trial = await run(['deploy', '--image', 'team/shop:1', '--env', 'COLOUR=blue', '--tag', 'next'])
  t.strictSame([trial.code, trial.stdout], [0, `http://shop---next.localhost:${waiter.port}/\n`], trial.stderr)
  t.strictSame([await get('shop'), await get('shop---next')], ['red', 'blue'])
  t.match(await run(['promote', 'shop', 'next', '--watch-secs', '0']), { code: 0 })
  t.equal(await get('shop'), 'blue')
})

t.test('without an engine, a folder is read as if it had no Dockerfile', async t => {
  writeFiles(join(directory, 'site'), { Dockerfile: 'FROM nginx', 'index.html': '' })
  t.match(await run(['deploy', 'site']), { code: 1, stderr: /docker build.*files for a server: Dockerfile/s })
  writeFiles(join(directory, 'site'), { '.waiterignore': 'Dockerfile' })
  // A dry run foresees that this platform cannot download the files.
  t.match(await run(['deploy', 'site', '--dry-run']), {
    code: 1,
    stderr: /Found index.html.*Dockerfile is not used. The platform \S+ builds no Dockerfile.*release-url/s,
  })
  const unasked = await run(['deploy', 'site', '--dry-run'], { url: `${waiter.url}/absent` })
  t.match(unasked, { code: 0, stderr: /Found index.html.*did not say/s }, 'so it is without an answer')
  writeFiles(join(directory, 'site'), { 'waiter-app.yaml': { dockerfile: 'Dockerfile' } })
  t.match(await run(['deploy', 'site']), { code: 1, stderr: /builds no Dockerfile.*push it.*--image.*unchanged/s })
  writeFiles(join(directory, 'only'), { Dockerfile: 'FROM nginx' })
  t.match(await run(['deploy', 'only']), {
    code: 1,
    stderr: /docker build --tag (\S+) only\n.*docker push \1\n.*deploy --image \1 --name only/s,
  })
})

t.test('a wrong command line is refused', async t => {
  t.match(await run(['deploy', 'shop', '--image', 'shop']), { code: 2, stderr: /write --name shop/ })
  t.match(await run(['deploy', '--image', 'shop', '--port', '0']), { code: 2, stderr: /from 1 to 65535/ })
})
