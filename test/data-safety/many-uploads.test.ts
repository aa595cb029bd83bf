// Too long for CI, where shared-files.test.ts keeps a few uploads.
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { eventually } from '@waiter/testkit'
import t from 'tap'
import { createCommandLine } from '../../packages/cli/test/support/command-line.ts'
import { writeFiles } from '../../packages/cli/test/support/folders.ts'
import { long } from '../support/long-tests.ts'
import { createHosts } from '../support/several-hosts.ts'
import { TEST_MS_MAX } from '../support/time-limit.ts'
import { webAppSource } from '../support/web-app.ts'

const REQUESTS_MAX = 10_000

t.setTimeout(TEST_MS_MAX)

/** `/fill/N` writes N uploads, which appear at once. `/` tells the version, and whether the server runs on real files. */
const renderServer = (version: string) => `const fs = require('fs')
${webAppSource('/', '/fill*', '/count')}(async ({ url }, response) => {
  if (url.startsWith('/fill/')) {
    fs.mkdirSync(process.env.STAGE)
    for (let at = 0; at < url.slice(6); at++) await fs.promises.writeFile(process.env.STAGE + '/' + at + '.jpg', 'x')
    fs.renameSync(process.env.STAGE, 'uploads')
  }
  response.end(url === '/count' ? String(fs.readdirSync('uploads').length) : '${version} ' + process.cwd().includes('waiter-app'))
}).listen(process.env.PORT)`

for (const count of [10, 100_000])
  t.test(`the first keeping of ${count} uploads fails no request, and loses no file`, long(), async t => {
    const waiter = await createHosts(t).start('a')
    const { runHere, directory, remove } = createCommandLine(waiter.url)
    t.teardown(remove)
    const settings = { cmd: 'exec node server.js', env: { STAGE: `/tmp/waiter-uploads-${process.pid}-${count}` } }
    const deploy = (version: string) => {
      writeFiles(join(directory, 'album'), { 'waiter-app.yaml': settings, 'server.js': renderServer(version) })
      return runHere(['deploy', 'album', '--watch-secs', '0'])
    }
    const get = (path: string) => waiter.request({ path, headers: { host: 'album' } })
    t.match(await deploy('first'), { code: 0 })
    t.equal((await get(`/fill/${count}`)).status, 200)

    let [isDone, longestMs] = [false, 0]
    const statuses = new Set<number>()
    const calling = (async () => {
      for (let sent = 0; !isDone && sent < REQUESTS_MAX; sent++) {
        const sentMs = performance.now()
        statuses.add((await get('/')).status)
        longestMs = Math.max(longestMs, performance.now() - sentMs)
        await delay(20)
      }
    })()
    t.match(await deploy('second'), { code: 0 })
    await eventually(async () => (await get('/')).text === 'second true' || undefined, 'the fixed directory')
    isDone = true
    await calling
    t.strictSame([[...statuses], (await get('/count')).text], [[200], String(count)])
    console.log(`# Uploads: ${count}. The longest request took ${Math.round(longestMs)} ms.`)
  })
