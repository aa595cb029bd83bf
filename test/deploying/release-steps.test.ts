// Release steps with real processes on three hosts. packages/leader/test/applications/release-steps.test.ts has the faults.
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { embedReleaseLine } from '@waiter/applications'
import { eventually } from '@waiter/testkit'
import t from 'tap'
import { createCommandLine } from '../../packages/cli/test/support/command-line.ts'
import { writeFiles } from '../../packages/cli/test/support/folders.ts'
import { controlPidOf, untilLed } from '../support/control-nodes.ts'
import { createHosts, untilVoters } from '../support/several-hosts.ts'
import { webAppSource } from '../support/web-app.ts'

/** Serves a file that only the step makes. */
const SERVER = `const text = require('fs').readFileSync('made.txt')
${webAppSource('/')}((_, response) => response.end(text)).listen(process.env.PORT)`

const hosts = createHosts(t)
const a = await hosts.start('a')
const all = [a, await hosts.start('b', [a]), await hosts.start('c', [a])]
await untilVoters(a, ['a-1', 'b-1', 'c-1'])
const { runHere: run, directory, remove } = createCommandLine(a.url)
t.teardown(remove)

/** An application whose step logs its runs, fails while one file exists, and waits while another does. */
function createApplication(token: string) {
  const [log, locked, paused] = [`${token}.log`, `${token}.locked`, `${token}.paused`].map(name =>
    join(directory, name),
  )
  const deploy = (version: string, settings: object = {}) => {
    const step = `echo ${version} >> ${log}; echo migrating to ${version}
      for _ in $(seq 600); do test -e ${paused} || break; sleep 0.1; done
      if test -e ${locked}; then echo the table is locked >&2; exit 3; fi; printf ${version} > made.txt`
    writeFiles(join(directory, token), {
      Procfile: 'release: sh step.sh\nweb: exec node server.js',
      'waiter-app.yaml': { cpus: 0.1, mem: 128, 'min-instances': 3, ...settings },
      'server.js': SERVER,
      'step.sh': step,
    })
    return run(['deploy', token, '--watch-secs', '0'])
  }
  const hostsOf = async (): Promise<ReadonlySet<string>> => {
    const { 'service-id': id } = (await a.api(`/explain?name=${token}`)).status
    const active: { host: string; 'healthy?': boolean }[] = (await a.api(`/apps/${id}`)).instances['active-instances']
    return new Set(active.filter(one => one['healthy?']).map(({ host }) => host))
  }
  return {
    deploy,
    locked: locked!,
    paused: paused!,
    runs: () => (existsSync(log!) ? readFileSync(log!, 'utf8').trim().split('\n').join(' ') : ''),
    get: async () => (await a.request({ headers: { 'x-waiter-token': token } })).text,
    untilOnAllHosts: () => eventually(async () => (await hostsOf()).size === 3 || undefined, 'all hosts to run it'),
  }
}

t.test('a step runs once, its files reach every host, and only a user makes it run again', async t => {
  const shop = createApplication('shop')
  t.match(await shop.deploy('1'), { code: 0, stderr: /release-cmd: sh step\.sh.*\| migrating to 1\n/s })
  await shop.untilOnAllHosts()
  t.strictSame([shop.runs(), await shop.get()], ['1', '1'])

  writeFileSync(shop.locked, '')
  const failure = /\| the table is locked\n.*was withdrawn.*release step failed\. The command exited with code 3/s
  t.match(await shop.deploy('2'), { code: 1, stderr: failure })
  t.match(await run(['logs', 'shop', '--release']), { stdout: /migrating to 2/, stderr: /failed/ })
  t.match(await shop.deploy('2'), { code: 1, stderr: /failed earlier\. Trying it again/ })
  rmSync(shop.locked)
  t.strictSame([shop.runs(), await shop.get()], ['1 2 2', '1'])

  writeFileSync(shop.paused, '')
  const retried = run(['retry', 'shop', '--wait'])
  await eventually(() => shop.runs() === '1 2 2 2' || undefined, 'the step to begin')
  const { leaderId, term } = await untilLed(a)
  process.kill(controlPidOf(all['abc'.indexOf(leaderId.slice(0, 1))]!, leaderId), 'SIGKILL')
  await untilLed(a, term)
  t.equal(await shop.get(), '1')
  rmSync(shop.paused)
  t.match(await retried, { code: 0, stderr: /\| migrating to 2\n/ }, 'a killed leader does not end the step')

  t.match(await run(['rollback', 'shop']), { code: 0 })
  t.match(await run(['update', 'shop', '--mem', '160']), { code: 0 })
  await eventually(async () => (await shop.get()) === '1' || undefined, 'the old code to serve')
  t.equal(shop.runs(), '1 2 2 2')
  await run(['delete', 'shop'])
})

t.test('a line in cmd runs on each host but not after a failure, until a deployment makes it a step', async t => {
  const blog = createApplication('blog')
  const inCommand = { cmd: embedReleaseLine('sh step.sh', 'exec node server.js') }
  t.match(await blog.deploy('1', inCommand), { code: 0 })
  t.notOk('release-cmd' in (await a.api('/token?token=blog')))
  await blog.untilOnAllHosts()
  t.equal(blog.runs(), '1 1 1')
  // Without the markers, the hosts unpack the code again.
  t.match(await run(['stop', 'blog', 'For a reboot']), { code: 0 })
  for (const name of 'abc') {
    const markers = join(hosts.directoryOf(name), 'scheduler/releases/ready')
    for (const marker of readdirSync(markers)) rmSync(join(markers, marker))
  }
  await run(['start', 'blog'])
  t.strictSame([await blog.get(), blog.runs()], ['1', '1 1 1'])

  writeFileSync(blog.locked, '')
  t.match(await blog.deploy('2', inCommand), { code: 1, stderr: /\| the table is locked\n.*release step failed/s })
  rmSync(blog.locked)
  t.match(await blog.deploy('3'), { code: 0, stderr: /\+ release-cmd: ".*sh step\.sh"/ })
  t.strictSame([blog.runs(), await blog.get()], ['1 1 1 2 3', '3'])
  t.match(await run(['retry', 'blog']), { code: 1, stderr: /runs again only with --release-step/ })
  t.match(await run(['retry', 'blog', '--release-step']), { code: 0 })
  await eventually(async () => ((await blog.get()) === '3' && blog.runs() === '1 1 1 2 3 3') || undefined, 'the step')
})
