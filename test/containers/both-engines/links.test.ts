// Too long for CI. `test/security/links.test.ts` tests the links of processes.
import t from 'tap'
import { runCommand } from '../../support/deployed-app.ts'
import { linkService } from '../../support/link-app.ts'
import { postToken } from '../../support/services.ts'
import { IMAGES } from '../fixture.ts'
import { imageService, startWaiterWithEngine } from '../waiter.ts'

t.setTimeout(180_000)
const waiter = await startWaiterWithEngine()
t.teardown(() => waiter.stop())

t.test('a container and its tasks use their links, and nobody else does', { timeout: 180_000 }, async t => {
  await postToken(waiter, 'api', linkService('api', { internal: true }))
  const cmd = 'wget -qO- "$API/start" >/seen 2>&1; exec perl /server.pl'
  await postToken(waiter, 'front', imageService(IMAGES.shell, { cmd, links: { API: 'api' }, 'min-instances': 1 }))
  const get = async (path: string) => (await waiter.request({ path, headers: { host: 'front' } })).text
  t.equal(await get('/read?/seen'), '{"name":"api","url":"/start","caller":"front"}')

  const run = (command: string) => runCommand(waiter, ['run', 'front', '--', 'sh', '-c', command])
  t.match(await run('wget -qO- "$API/task"'), '"url":"/task","caller":"front"')
  const [url = ''] = /(?<=\bAPI\W+)http:[\d/.:]+/.exec(await get('/env')) ?? []
  t.equal((await fetch(url)).status, 403, 'the host is refused')
  t.match(await run(`wget -qO- ${url} 2>&1 || true`), '403 Forbidden', 'another container is refused')
})
