// Too long for CI, where shared-files.test.ts shows that a store limits a token to one instance.
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { eventually } from '@waiter/testkit'
import t from 'tap'
import { createCommandLine } from '../../packages/cli/test/support/command-line.ts'
import { writeFiles } from '../../packages/cli/test/support/folders.ts'
import { long } from '../support/long-tests.ts'
import { createHosts } from '../support/several-hosts.ts'
import { webAppSource } from '../support/web-app.ts'

const CLIENTS = 4
/** The number of consecutive writes that must come from one process. */
const ALONE_WRITES = 100
const WRITES_MAX = 2_000

/** `/add/ENTRY` rewrites a list from memory, so two processes lose each other's entries. */
const SERVER = `const fs = require('fs'), FILE = 'entries.json'
const load = () => (fs.existsSync(FILE) ? JSON.parse(fs.readFileSync(FILE, 'utf8')) : [])
const entries = load()
${webAppSource('/', '/add*', '/list')}(({ url }, response) => {
  if (url.startsWith('/add/')) entries.push(url.slice(5)), fs.writeFileSync(FILE, JSON.stringify(entries))
  setTimeout(() => response.end(url === '/list' ? load().join() : String(process.pid)), 100)
}).listen(process.env.PORT)`

for (const count of [1, 2])
  t.test(`a store that appears under several instances ends all but one; hosts: ${count}`, long(), async t => {
    const hosts = createHosts(t)
    const a = await hosts.start('a')
    if (count > 1) await hosts.start('b', [a])
    const { runHere, directory, remove } = createCommandLine(a.url)
    t.teardown(remove)
    const settings = { cmd: 'exec node server.js', cpus: 0.1, mem: 128, 'concurrency-level': 1 }
    writeFiles(join(directory, 'list'), { 'waiter-app.yaml': settings, 'server.js': SERVER })
    t.match(await runHere(['deploy', 'list', '--watch-secs', '0']), { code: 0 })
    const get = (path: string) => a.request({ path, headers: { host: 'list' } })
    const inParallel = <T>(act: () => Promise<T>) => Promise.all(Array.from({ length: CLIENTS }, act))
    const countPids = async () => new Set(await inParallel(async () => (await get('/')).text)).size
    await eventually(async () => (await countPids()) > 1 || undefined, 'several instances', { everyMs: 1 })

    const writes: { entry: string; pid: string; atMs: number }[] = []
    const findLastOfOthers = (): number => writes.findLastIndex(({ pid }) => pid !== writes.at(-1)!.pid)
    let sent = 0
    await inParallel(async () => {
      while (writes.length - findLastOfOthers() <= ALONE_WRITES && sent < WRITES_MAX) {
        const entry = `e${sent++}`
        const { status, text } = await get(`/add/${entry}`)
        if (status === 200) writes.push({ entry, pid: text, atMs: performance.now() })
        await delay(10)
      }
    })
    t.ok(sent < WRITES_MAX, 'one instance remains')
    const stored = new Set((await get('/list')).text.split(','))
    const lost = writes.filter(({ entry }) => !stored.has(entry))
    const later = writes.slice(findLastOfOthers() + 1).filter(write => lost.includes(write))
    t.strictSame(later, [], 'no later write is lost')
    const windowMs = (lost.at(-1) ?? writes[0]!).atMs - writes[0]!.atMs
    console.log(`# Hosts: ${count}. ${lost.length} writes collided, in the first ${Math.round(windowMs)} ms.`)
  })
