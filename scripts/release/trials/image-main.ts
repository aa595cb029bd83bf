// image-main.ts ARCHIVE IMAGE PREFIX
// Runs beside a test engine. PREFIX has the installed package, whose command deploys the example to the container.
import { deepStrictEqual } from 'node:assert'
import { join } from 'node:path'
import { eventually, request } from '@waiter/testkit'
import { assertExampleServes } from '../../../test/support/installed-package.ts'
import { run } from '../../../test/support/namespaces/commands.ts'
import { assertIsolated } from '../../../test/support/namespaces/keeper.ts'

const PORT = 9091
/** Only this namespace reaches the container. */
const NO_LOGIN = '--env=WAITER_AUTHENTICATOR_CONFIG__ONE_USER__ALLOW_REMOTE_ACCESS=true'
const HASH_BUILD = 'cd "$0/dist" && LC_ALL=C sha256sum -- * | LC_ALL=C sort'

assertIsolated()
const [archive = '', image = '', prefix = ''] = process.argv.slice(2)
const docker = (...args: readonly string[]): Promise<string> =>
  run('docker', [`--host=unix://${process.env['TEST_ENGINE_SOCKET']}`, ...args])

await docker('load', '--input', archive)
await docker('run', '--detach', '--pull=never', '--name=waiter', `--publish=127.0.0.1:${PORT}:${PORT}`, NO_LOGIN, image)
try {
  const isUp = async () => (await request({ port: PORT, path: '/status' })).status === 200 || undefined
  await eventually(isUp, 'Waiter to answer in its container', { timeoutMs: 120_000 })
  const waiter = [`HOME=${prefix}`, join(prefix, 'bin/waiter'), '--url', `http://127.0.0.1:${PORT}`]
  await run('env', [...waiter, 'deploy', join(prefix, 'hello')])
  await assertExampleServes(PORT)
  // The image has built the commit by itself. The bill of materials holds for it only if the result is the same.
  deepStrictEqual(
    await docker('exec', 'waiter', 'sh', '-c', HASH_BUILD, '/opt/waiter'),
    await run('sh', ['-c', HASH_BUILD, join(prefix, 'lib/node_modules/waiter')]),
  )
  await docker('stop', '--time=120', 'waiter')
  deepStrictEqual(await docker('wait', 'waiter'), '0\n')
} catch (error) {
  console.error(await run('sh', ['-c', 'docker --host="unix://$TEST_ENGINE_SOCKET" logs --tail=30 waiter 2>&1']))
  throw error
}
