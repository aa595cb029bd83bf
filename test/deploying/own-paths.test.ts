import t from 'tap'
import { createCommandLine } from '../../packages/cli/test/support/command-line.ts'
import { writeFiles } from '../../packages/cli/test/support/folders.ts'
import { shareWaiter } from '../support/shared-waiter.ts'

const waiter = await shareWaiter()

t.test('a deployed application and its trial get /token, and Waiter still manages the token', async t => {
  const cli = createCommandLine(waiter.url)
  t.teardown(() => cli.remove())
  const deploy = (name: string, ...flags: string[]) => {
    writeFiles(`${cli.directory}/keys`, {
      'waiter-app.yaml': { cmd: 'exec $WAITER_NODE server.js', mem: 128, cpus: 0.1 },
      'server.js': `require('http').createServer((q, s) => s.end('${name} ' + q.url)).listen(process.env.PORT)`,
    })
    return cli.runHere(['deploy', 'keys', '--name', 'own-paths', ...flags])
  }
  const post = async (url: string, path: string) => {
    const headers = { host: new URL(url).host, 'content-type': 'application/json' }
    return (await waiter.request({ method: 'POST', path, headers, body: '{"name":"my key"}' })).text
  }
  const { stdout: url } = await deploy('one', '--watch-secs', '0')
  const { stdout: trialUrl } = await deploy('two', '--tag', 'next')
  const before = await waiter.api('/token?token=own-paths')
  t.strictSame(
    [await post(url, '/token'), await post(url, '/service-id'), await post(trialUrl, '/token')],
    ['one /token', 'one /service-id', 'two /token'],
  )
  t.strictSame(await waiter.api('/token?token=own-paths'), before)
  for (const line of [
    'ping own-paths',
    'show own-paths',
    'promote own-paths next --watch-secs 0',
    'delete own-paths --in-use',
  ])
    t.match(await cli.runHere(line.split(' ')), { code: 0 }, line)
})
