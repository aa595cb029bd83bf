import { join } from 'node:path'
import { eventually, startWaiter } from '@waiter/testkit'
import t from 'tap'
import { createCommandLine } from '../../packages/cli/test/support/command-line.ts'
import { writeFiles } from '../../packages/cli/test/support/folders.ts'
import { TEST_MS_MAX } from '../support/time-limit.ts'
import { webAppSource } from '../support/web-app.ts'

const SERVER = `const fs = require('fs')
${webAppSource('/', '/add')}(({ url }, response) => {
  if (url === '/add') fs.mkdirSync('uploads'), fs.writeFileSync('uploads/a.jpg', 'photo')
  response.end(fs.existsSync('uploads/a.jpg') ? 'photo' : '')
}).listen(process.env.PORT)`

t.setTimeout(TEST_MS_MAX)

t.test('a first version that has slept since Waiter kept its uploads takes over from a broken one', async t => {
  await using waiter = await startWaiter()
  const { runHere, directory, remove } = createCommandLine(waiter.url)
  t.teardown(remove)
  const get = (path: string) => waiter.request({ path, headers: { host: 'album' } })
  const deploy = (source: string) => {
    writeFiles(join(directory, 'album'), { 'waiter-app.yaml': { cmd: 'exec node server.js' }, 'server.js': source })
    return runHere(['deploy', 'album', '--watch-secs', '0'])
  }
  t.match(await deploy(SERVER), { code: 0 })
  await get('/add')
  // The host then has no news when the instance stops, so the leader must act by itself.
  const looked = await waiter.request({ method: 'POST', path: '/temporary-files?token=album' })
  t.match(JSON.parse(looked.text).notice.places, [{ path: 'uploads', when: 'serving' }])
  await runHere(['kill', 'album', '--force'])
  await eventually(async () => (await waiter.api('/token?token=album')).keep, 'the kept path')
  t.match(await deploy('process.exit(1)'), { code: 1 })
  t.match(await get('/'), { status: 200, text: 'photo' })
})
