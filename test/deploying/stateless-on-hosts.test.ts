// Too long for CI, where shared-files.test.ts shows on one host that the files of a start restrict nothing.
import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { eventually } from '@waiter/testkit'
import t from 'tap'
import { createCommandLine } from '../../packages/cli/test/support/command-line.ts'
import { writeFiles } from '../../packages/cli/test/support/folders.ts'
import { long } from '../support/long-tests.ts'
import { createHosts, untilVoters } from '../support/several-hosts.ts'
import { webAppSource } from '../support/web-app.ts'

interface StandIn {
  /** The files that the real server writes while it starts, and while it serves. */
  readonly start?: readonly string[]
  readonly serving?: readonly string[]
  readonly shipped?: Readonly<Record<string, string | object>>
  readonly cmd?: string
}

const STAND_INS: Readonly<Record<string, StandIn>> = {
  next: {
    shipped: { 'public/logo.svg': '' },
    start: ['~/.config/nextjs-nodejs/config.json'],
    serving: ['.next/server/app/news.html', '.next/server/app/news.meta', '.next/cache/fetch-cache/1f'],
  },
  streamlit: { serving: ['~/.streamlit/machine_id_v4', '__pycache__/prices.cpython-311.pyc'] },
  npm: { shipped: { 'package.json': { scripts: { start: 'node server.js' } } }, cmd: 'npm start' },
  sitemap: { shipped: { 'public/logo.svg': '' }, start: ['public/sitemap.xml'] },
}

/** Each start leaves a mark, and waits while the file `hold` exists. `/` answers with the code and its directory. */
const renderServer = ({ start = [], serving = [] }: StandIn, marks: string, code: string): string => `
const fs = require('fs'), { dirname } = require('path')
const write = name => {
  const file = name.replace('~', process.env.HOME)
  fs.mkdirSync(dirname(file), { recursive: true }), fs.writeFileSync(file, String(Math.random()))
}
${JSON.stringify(start)}.forEach(write)
fs.writeFileSync('${marks}/began', '')
while (fs.existsSync('${marks}/hold')) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 50)
${webAppSource('/', '/page')}(({ url }, response) => {
  if (url === '/page') ${JSON.stringify(serving)}.forEach(write)
  response.end('${code} ' + process.cwd())
}).listen(process.env.PORT)`

t.test('servers without data spread over three hosts, keep their tags, and overlap', long(), async t => {
  const hosts = createHosts(t)
  const a = await hosts.start('a')
  await hosts.start('b', [a])
  await hosts.start('c', [a])
  await untilVoters(a, ['a-1', 'b-1', 'c-1'])
  const { runHere, directory, remove } = createCommandLine(a.url)
  t.teardown(remove)

  for (const [token, standIn] of Object.entries(STAND_INS))
    await t.test(token, async t => {
      const marks = join(hosts.root, token)
      mkdirSync(marks, { mode: 0o777 })
      const run = async (line: string) => t.match(await runHere(line.split(' ')), { code: 0 }, line)
      const get = async (headers = {}) =>
        (await a.request({ path: '/page', headers: { host: token, ...headers } })).text
      const deploy = (code: string, keys = {}) => {
        const settings = { cmd: standIn.cmd ?? 'exec node server.js', build: 'true', cpus: 0.1, mem: 256, ...keys }
        const server = renderServer(standIn, marks, code)
        writeFiles(join(directory, token), { ...standIn.shipped, 'waiter-app.yaml': settings, 'server.js': server })
        return run(`deploy ${token} --watch-secs 0`)
      }
      /** The earlier code must answer while the new one cannot finish its start. */
      const deployBeside = async (earlier: string, code: string, keys = {}): Promise<void> => {
        rmSync(join(marks, 'began'))
        writeFileSync(join(marks, 'hold'), '')
        const deployed = deploy(code, keys)
        await eventually(() => existsSync(join(marks, 'began')) || undefined, `the start of ${code}`)
        t.match(await get(), new RegExp(`^${earlier} `))
        rmSync(join(marks, 'hold'))
        await deployed
      }

      await deploy('first')
      await get()
      await run(`tag set ${token} v1`)
      await run(`kill ${token} --force`)
      t.match(await get(), /^first /)
      await deployBeside('first', 'second')
      await get()
      await deployBeside('second', 'third', { 'min-instances': 3, 'load-balancing': 'random' })
      const seen = new Set<string>()
      const countHosts = async () => [...seen.add(await get())].filter(text => text.startsWith('third')).length
      await eventually(async () => (await countHosts()) === 3 || undefined, 'answers from three hosts')
      t.match(await get({ 'x-waiter-version': 'v1' }), /^first /)
      const { keep, 'single-instance': isSingle } = await a.api(`/token?token=${token}`)
      t.strictSame([keep, isSingle], [undefined, undefined])
      await run(`delete ${token} --in-use`)
    })
})
