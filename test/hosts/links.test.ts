// The guide on links, on three hosts with logins.
import { spawnSync } from 'node:child_process'
import { chmodSync, cpSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { eventually, isRunning, listProcesses, type StartedWaiter } from '@waiter/testkit'
import t from 'tap'
import { readExamples } from '../support/console-examples.ts'
import { openPageShell } from '../support/follow-page.ts'
import { linkService } from '../support/link-app.ts'
import { actAs, configureLogins, keyOf } from '../support/logins.ts'
import { long } from '../support/long-tests.ts'
import { postToken } from '../support/services.ts'
import { createHosts, untilVoters } from '../support/several-hosts.ts'
import { TEST_MS_MAX } from '../support/time-limit.ts'

const hasGrpc = spawnSync('/usr/bin/python3', ['-c', 'import grpc']).status === 0
const isClosed = (url: string): Promise<boolean> =>
  fetch(`${url}/status`).then(
    () => false,
    ({ cause }) => cause?.code === 'ECONNREFUSED',
  )
t.setTimeout(TEST_MS_MAX)

t.test(
  'a pinned front end outlasts deployments, a sleep and the loss of routers',
  hasGrpc ? long() : { skip: 'not installed: python3-grpcio' },
  async t => {
    t.setTimeout(TEST_MS_MAX)
    const hosts = createHosts(t)
    // Instances run under another account.
    chmodSync(hosts.root, 0o711)
    const start = (name: string, seeds: readonly StartedWaiter[]) =>
      hosts.start(name, seeds, [], {
        config: configureLogins('admin', ['alice']),
      })
    const a = await start('a', [])
    const all = [a, await start('b', [a]), await start('c', [a])]
    await untilVoters(actAs('admin', a), ['a-1', 'b-1', 'c-1'])

    const home = t.testdir({ '.curlrc': `header = "authorization: Bearer ${keyOf('alice')}"` })
    const auth = { type: 'bearer', bearer: { key: keyOf('alice') } }
    writeFileSync(join(home, '.waiter.json'), JSON.stringify({ clusters: [{ name: 'a', url: a.url, auth }] }), {
      mode: 0o600,
    })
    cpSync('examples/system', join(home, 'examples/system'), { recursive: true })
    const shell = openPageShell(home, a.port, line => line)
    t.teardown(() => shell.close())
    await shell.run(`waiter() { node '${process.cwd()}/packages/cli/bin/waiter.mjs' "$@"; }; cd ~`)
    await shell.follow(t, readExamples(readFileSync('docs/guides/links.md', 'utf8')))

    const PINNED = 'API 2 tells front: 12 apples\n'
    const visit = async (waiter: StartedWaiter) =>
      (await actAs('alice', waiter).request({ headers: { host: 'front' } })).text
    for (const version of [3, 4, 5]) {
      const deploy = `sed -i 's/VERSION = ".*"/VERSION = "${version}"/' api/server.py; waiter deploy api --watch-secs 0`
      t.match(await shell.run(deploy), { code: 0 })
      t.strictSame(await Promise.all(all.map(visit)), [PINNED, PINNED, PINNED])
    }

    // The replaced versions would stay for their fallback period.
    t.match(await shell.run('waiter kill api --force'), { code: 0 })
    const listInstances = () => all.flatMap(waiter => waiter.instanceProcesses())
    await eventually(() => listInstances().length === 0 || undefined, 'all services to sleep', { timeoutMs: 180_000 })
    t.equal(await visit(a), PINNED)

    // Each instance loses the router of its own host once. A stopped launcher does not replace it.
    for (const [at, lost] of all.entries()) {
      const other = all[(at + 1) % all.length]!
      const [router] = lost.processes('router')
      process.kill(lost.pid, 'SIGSTOP')
      process.kill(router!.pid, 'SIGKILL')
      try {
        // A killed process keeps its sockets until its last thread has ended. Until then, calls can be on that router.
        await eventually(async () => (await isClosed(lost.url)) || undefined, 'the router to end')
        for (let count = 0; count < 5; count++) t.equal(await visit(other), PINNED)
      } finally {
        process.kill(lost.pid, 'SIGCONT')
      }
      await eventually(async () => (await visit(lost).catch(() => '')) === PINNED || undefined, 'the router to return')
    }
  },
)

t.test(
  'links work on a host without routers, and a new control process replaces an instance without a relay',
  long(),
  async t => {
    t.setTimeout(TEST_MS_MAX)
    const hosts = createHosts(t)
    const control = await hosts.start('a', [], ['--roles', 'control', '--nodes', '1'])
    const router = await hosts.start('b', [control], ['--roles', 'router'])
    await postToken(router, 'api', linkService('api'))
    await postToken(router, 'front', linkService('front', { links: { API: 'api' }, 'min-instances': 1 }))
    const visit = async () => (await router.request({ path: '/call/API/', headers: { host: 'front' } })).text
    const ANSWER = '200 {"name":"api","url":"/","caller":"front"}'
    t.equal(await visit(), ANSWER)

    const [starter] = control.processes('control')
    const relay = listProcesses().find(
      ({ parentPid, words }) => parentPid === starter!.pid && /host-relay/.test(words.join()),
    )
    process.kill(starter!.pid, 'SIGKILL')
    await eventually(() => !isRunning(starter!.pid) || undefined, 'the control process to end')
    process.kill(relay!.pid, 'SIGKILL')
    await eventually(async () => (await visit()) === ANSWER || undefined, 'a new instance')
  },
)
