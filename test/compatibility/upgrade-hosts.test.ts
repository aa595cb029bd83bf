import { existsSync, globSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { eventually, request, runWaiter, type StartedWaiter } from '@waiter/testkit'
import t, { type Test } from 'tap'
import { createCommandLine } from '../../packages/cli/test/support/command-line.ts'
import { writeFiles } from '../../packages/cli/test/support/folders.ts'
import { VERSION } from '../../packages/server/src/version.ts'
import { expectPhotos, expectRecovery, fillAlbums } from '../released/albums.ts'
import { readLevel, teachLevel } from '../released/kiosk.ts'
import { describeNotes, fillNotes, KEPT_NOTES, NOTES, readNotes } from '../released/notes.ts'
import { untilLed } from '../support/control-nodes.ts'
import { deployApp, describeApp } from '../support/deployed-app.ts'
import { listTasks, openTask } from '../support/open-task.ts'
import { LATEST_RELEASE, unpackPrograms } from '../support/released.ts'
import { type Description, helloService, postToken, serviceIdOf } from '../support/services.ts'
import { createHosts, type Member, membersOf, untilVoters } from '../support/several-hosts.ts'
import { NOTICE_MS, startTraffic } from '../support/traffic.ts'

const NEXT_RELEASE = {
  // The hook changes the build's files as they are loaded.
  environment: { NODE_OPTIONS: `--import=${new URL('../support/next-release.mjs', import.meta.url)}` },
}

const PLACEMENTS_MAX = 10

const statusOf = async (waiter: StartedWaiter, token: string): Promise<number> =>
  (await waiter.request({ headers: { 'x-waiter-token': token } })).status

async function transferTo(t: Test, heir: StartedWaiter, leads: string): Promise<void> {
  const node = heir.nodes[0]?.id ?? ''
  const { leaderId, term } = await untilLed(heir)
  if (leaderId === node) return
  const answer = await heir.request({ method: 'POST', path: `/cluster/transfer-leader?node=${node}` })
  t.equal(answer.status, 200, `${leads}: ${answer.text}`)
  await untilLed(heir, term)
}

/** How a new token comes about, and what its service answers. */
interface Creation {
  create(token: string, settings: Description): Promise<unknown>
  readonly text: RegExp
}

/** One host builds a folder and runs its release step, and the others fetch it. A second run would show in the text. */
const byDeployWithStep = ({ url }: StartedWaiter): Creation => ({
  create: (token, settings) => {
    const files = describeApp(token, { ...settings, 'release-cmd': 'printf " and one step" >> built.txt' })
    return deployApp({ url, token, files })
  },
  text: /"built":"scaled-by-[\w-]+ and one step"/,
})

/** Instances start on hosts of both releases. A new leader may place its first services before it has reached every host. */
async function expectScaling(
  t: Test,
  all: readonly StartedWaiter[],
  how: Creation,
  token: string,
  leads: string,
): Promise<void> {
  let hostsUsed = 0
  for (let attempt = 1; attempt <= PLACEMENTS_MAX && hostsUsed < all.length; attempt++)
    hostsUsed = await countHostsUsed(t, all, how, `${token}-${attempt}`, leads)
  t.equal(hostsUsed, all.length, `${leads}: instances run on every host`)
}

/** Starts a service with as many instances as there are hosts. */
async function countHostsUsed(
  t: Test,
  all: readonly StartedWaiter[],
  how: Creation,
  token: string,
  leads: string,
): Promise<number> {
  const [first] = all as [StartedWaiter]
  const headers = { 'x-waiter-token': token }
  await how.create(token, { 'min-instances': all.length, 'max-instances': all.length })
  for (const waiter of all)
    t.match(
      await waiter.request({ headers }),
      { status: 200, text: how.text },
      `${leads}: every host serves a new token`,
    )
  const id = await serviceIdOf(first, headers)
  const hosts = await eventually(async () => {
    const instances = (await first.api(`/apps/${id}`)).instances['active-instances']
    const healthy = instances.filter((instance: Record<string, unknown>) => instance['healthy?'])
    return healthy.length === all.length ? new Set(healthy.map(({ host }: { host: string }) => host)) : undefined
  }, `${leads}: as many instances as hosts`)
  return hosts.size
}

/** A new router shows what runs, whichever release leads. */
async function expectOverview(t: Test, upgraded: StartedWaiter, leads: string): Promise<void> {
  for (const path of ['/overview?name=before', '/explain?name=before']) {
    const row = await eventually(async () => {
      const answer = await upgraded.api(path)
      const found = answer.status ?? answer.services[0]
      return found.state === 'running' ? found : undefined
    }, `${leads}: ${path}`)
    t.equal(row['serving-version'], row['wanted-version'], `${leads}: ${path}`)
  }
  t.equal((await upgraded.api('/history?token=before')).columns.requests.length, 360, `${leads}: /history`)
}

interface Pair {
  readonly lender: StartedWaiter
  readonly borrower: StartedWaiter
}

/** A service with one slot: the router that has it lends it to the other one. */
async function expectBorrowing(t: Test, { lender, borrower }: Pair, token: string, leads: string): Promise<void> {
  await postToken(
    lender,
    token,
    helloService(token, { 'concurrency-level': 1, 'min-instances': 1, 'max-instances': 1 }),
  )
  const countLent = async (): Promise<number> => (await lender.api('/state/work-stealing')).state.totals.lent
  const before = await countLent()
  t.equal(await statusOf(lender, token), 200)
  const what = `${leads}: ${token}`
  await eventually(async () => {
    t.equal(await statusOf(borrower, token), 200, what)
    return (await countLent()) > before || undefined
  }, what)
}

/** A task that one router has started is listed and served by a router of the other release. */
async function expectSharedTask(t: Test, starter: StartedWaiter, other: StartedWaiter, leads: string): Promise<void> {
  const task = await openTask(starter, 'before')
  const listed = (await listTasks(other)).filter(([id]) => id === task.id)
  t.strictSame(listed, [[task.id, 'command', 'before']], `${leads}: the task is listed`)
  t.strictSame(await task.finish(other, leads), { output: leads, code: 0 }, `${leads}: the task ends`)
}

/** A private site that today's command deploys answers the routers of both releases, and nobody else. */
async function expectPrivateSite(
  t: Test,
  all: readonly StartedWaiter[],
  via: StartedWaiter,
  token: string,
): Promise<void> {
  const { runHere: run, directory, remove } = createCommandLine(via.url)
  t.teardown(remove)
  writeFiles(join(directory, token), { 'index.html': token })
  t.match(await run(['deploy', token, '--watch-secs', '0']), { code: 0 }, token)
  for (const waiter of all) {
    const { text, headers } = await waiter.request({ headers: { 'x-waiter-token': token, 'x-waiter-debug': 'true' } })
    const instance = { host: String(headers['x-waiter-backend-host']), port: Number(headers['x-waiter-backend-port']) }
    t.strictSame([text, (await request(instance)).status], [token, 401], token)
  }
}

/** A new host gets all data, serves it, and writes. */
async function expectJoined(t: Test, newcomer: StartedWaiter, seed: StartedWaiter, what: string): Promise<Member> {
  const node = newcomer.nodes[0]?.id ?? ''
  const member = await eventually(
    async () => (await membersOf(seed)).find(one => one.node === node && one['active?']),
    what,
  )
  t.equal(await statusOf(newcomer, 'before'), 200, what)
  await postToken(newcomer, node, helloService('joined'))
  t.match(await seed.api(`/token?token=${node}`), { name: 'joined' }, `${what}, and writes a token`)
  return member
}

/** `waiter cluster members` shows these versions, whichever release leads. */
async function expectVersions(t: Test, asked: StartedWaiter, upgraded: readonly string[], what: string): Promise<void> {
  const expected = upgraded.map(name => `${name}-1`).sort()
  const shown = await eventually(async () => {
    const nodes = (await membersOf(asked)).filter(({ release }) => release === VERSION).map(({ node }) => node)
    return nodes.length >= expected.length ? nodes.sort() : undefined
  }, `${what}: the members to report ${VERSION}`)
  t.strictSame(shown, expected, `${what}: the members show which hosts are upgraded`)
}

/** Lets a release learn a level, keep paths and set a file aside. @returns what checks all this on an upgraded host */
async function beginFindings(
  t: Test,
  before: StartedWaiter,
  programs: string,
): Promise<(after: StartedWaiter) => Promise<void>> {
  const { level } = await teachLevel(before)
  const draftId = await fillAlbums(before, { url: before.url, programs })
  return async after => {
    t.equal(await readLevel(after), level, 'the leaders of both releases have handed the learned level on')
    await expectPhotos(t, after, 'second', 'after the upgrade')
    await expectRecovery(t, after, { url: after.url }, draftId, 'second')
  }
}

/** Returns what the hosts have logged in the seconds before a router rendered this error page. */
function readLogBefore(page: string, hosts: readonly StartedWaiter[]): string[] {
  const failedAtMs = Date.parse(/Time: +(\S+)/.exec(page)?.[1] ?? '')
  const isNear = (line: string): boolean =>
    Math.abs(failedAtMs - 1_000 - Number(/"time":(\d+)/.exec(line)?.[1])) < 2_000
  return hosts.flatMap(host => host.log().split('\n').filter(isNear))
}

async function upgradeHosts(t: Test): Promise<void> {
  const release = LATEST_RELEASE
  const programs = unpackPrograms(release)
  const hosts = createHosts(t, { isHasty: false })
  const config = join(hosts.root, 'config.yaml')
  writeFileSync(config, `shutdown-notice-ms: ${NOTICE_MS}`)
  const args = ['--config', config]
  const released = programs.options
  const byName = new Map<string, StartedWaiter>()
  const a = await hosts.start('a', [], args, released)
  byName.set('a', a)
  const others = ['b', 'c'].map(async name => byName.set(name, await hosts.start(name, [a], args, released)))
  await Promise.all(others)
  await untilVoters(a, ['a-1', 'b-1', 'c-1'])
  for (const role of ['control', 'router'] as const)
    t.ok(
      a.processes(role)[0]?.words.some(word => word.startsWith(programs.path)),
      `a ${role} process of ${release}`,
    )
  const tokens = ['before']
  await postToken(a, 'before', helloService('before', { 'min-instances': 3, 'concurrency-level': 4 }))
  t.equal(await statusOf(a, 'before'), 200)
  await deployApp({ url: a.url, programs: programs.path, token: NOTES, files: describeNotes('first') })
  await fillNotes(a, { programs: programs.path })
  const expectFindings = await beginFindings(t, a, programs.path)
  const end = await startTraffic('before', () => [...byName.values()])

  const { leaderId } = await untilLed(a)
  const first = leaderId.slice(0, 1)
  const [second = '', third = ''] = ['a', 'b', 'c'].filter(name => name !== first)
  const restartsMs: number[] = []
  const stopped = [...byName.values()]
  const order = [first, second, third]
  for (const [index, name] of order.entries()) {
    const stoppedAtMs = performance.now()
    t.equal(await byName.get(name)?.interrupt('SIGTERM'), 0, `host ${name} ends in order`)
    const upgraded = await hosts.start(name, [], [...args, '--port', '0'])
    byName.set(name, upgraded)
    await eventually(
      async () => (await membersOf(upgraded)).every(member => member['active?']) || undefined,
      `host ${name} to be back in the cluster`,
    )
    restartsMs.push(Math.round(performance.now() - stoppedAtMs))
    const all = [...byName.values()]
    await expectVersions(t, upgraded, order.slice(0, index + 1), `host ${name} is back`)
    if (name === first) {
      const old = byName.get(second) ?? a
      for (const [leader, follower, who] of [
        [old, upgraded, 'released'],
        [upgraded, old, 'new'],
      ] as const) {
        const leads = `${who} programs lead`
        await transferTo(t, leader, leads)
        await expectVersions(t, old, [first], leads)
        await expectScaling(t, all, byDeployWithStep(follower), `scaled-by-${who}`, leads)
        tokens.push(`scaled-by-${who}-1`)
        await expectSharedTask(t, follower, leader, leads)
        await expectPrivateSite(t, all, follower, `site-by-${who}`)
        await expectOverview(t, upgraded, leads)
        if (leader === old) {
          const refused = await upgraded.request({ method: 'POST', path: '/token-withdraw?token=before&status=500' })
          t.match(refused, { status: 409, text: /leader runs an earlier release/ }, `${leads}: no withdrawal`)
        }
        await expectBorrowing(t, { lender: old, borrower: upgraded }, `from-released-to-new-${who}`, leads)
        await expectBorrowing(t, { lender: upgraded, borrower: old }, `from-new-to-released-${who}`, leads)
      }
    }
    tokens.push(`after-${name}`)
    await postToken(upgraded, `after-${name}`, helloService(`after-${name}`))
    for (const token of tokens)
      for (const waiter of all)
        t.equal(await statusOf(waiter, token), 200, `once host ${name} is upgraded, every host serves ${token}`)
  }
  const { failures, served, latencyMs } = await end()
  const log = readLogBefore(failures[0] ?? '', [...stopped, ...byName.values()])
  t.strictSame(failures, [], 'no request fails during the upgrade', { log })
  t.ok(served > 100)

  const figures = { from: release, served, failed: failures.length, latencyMs, restartsMs }
  // At the exit, so that the line follows the summary of the tests.
  process.once('exit', () => console.log(JSON.stringify(figures)))

  const running = [...byName.values()]
  t.strictSame(
    await readNotes(running[0]!, 'first'),
    { ...KEPT_NOTES, stepped: 'first', steps: 'first\n' },
    'the kept files are intact, and no leader has repeated the step',
  )
  await expectFindings(running[0]!)
  const seed = byName.get(first) ?? a
  const next = await hosts.start('d', [seed], args, NEXT_RELEASE)
  t.match(await expectJoined(t, next, seed, 'a host of the next release joins'), { release: '99.0.0' })
  await expectRefusal(t, running, next)
  running.push(next)
  // Nobody is left to whom anything could be moved.
  await Promise.all(running.map(waiter => waiter.kill9()))
}

async function expectRefusal(t: Test, all: readonly StartedWaiter[], next: StartedWaiter): Promise<void> {
  const outdated = await eventually(
    () => {
      for (const { pid } of next.processes('control')) process.kill(pid, 'SIGUSR2')
      return all.find(waiter => waiter.log().includes("waiter: The cluster's store has format 2"))
    },
    'a host to refuse newer records',
    { everyMs: 500 },
  )
  t.equal(await outdated.ended(), 1, 'a host ends when the cluster moves to records that it cannot read')
}

/** Returns the contents of the files that hold a host's identity and its copy of the store. */
const readStore = (directory: string): Buffer[] =>
  globSync(['*.json', 'raft/*/*'], { cwd: directory })
    .map(name => join(directory, name))
    .filter(path => statSync(path).isFile())
    .sort()
    .map(path => readFileSync(path))

async function skipRelease(t: Test): Promise<void> {
  const old = unpackPrograms('0.5.0').options
  const hosts = createHosts(t)
  const refusal = /runs Waiter 0\.5\.0, which cannot run beside .* Upgrade all hosts to 0\.6\.0 first/
  const a = await hosts.start('a', [], [], old)
  const [b, c] = await Promise.all([hosts.start('b', [a], [], old), hosts.start('c', [a], [], old)])
  await untilVoters(a, ['a-1', 'b-1', 'c-1'])
  await postToken(a, 'before', helloService('before'))

  await c.interrupt('SIGTERM')
  const stored = readStore(hosts.directoryOf('c'))
  await t.rejects(hosts.start('c'), refusal, 'a host of this release does not start in the running cluster')
  t.strictSame(readStore(hosts.directoryOf('c')), stored, 'it has changed nothing')
  await t.rejects(hosts.start('d', [a]), refusal, 'nor does a new host')
  t.notOk(existsSync(hosts.directoryOf('d/host.json')))
  t.equal(await statusOf(a, 'before'), 200, 'the cluster goes on')

  await Promise.all([a, b].map(waiter => waiter.interrupt('SIGTERM')))
  const [upgraded, second] = await Promise.all([hosts.start('a'), hosts.start('b')])
  t.equal(await statusOf(upgraded, 'before'), 200, 'the stopped cluster opens directly')

  await t.rejects(hosts.start('e', [upgraded], ['--roles', 'router'], old), refusal, 'an old host cannot join')
  // The forgotten host has the addresses of the others, so it asks nobody before it starts. It never becomes ready.
  const forgotten = hosts.start('c', [], [], old).catch(() => undefined)
  const isLogged = (pattern: RegExp) => () => [upgraded, second].some(one => pattern.test(one.log())) || undefined
  await eventually(isLogged(/the node c-1 runs Waiter 0\.5\.0/), 'its control node to be refused')
  await eventually(isLogged(/the router c-1\S* runs Waiter before 0\.6\.0/), 'its router to be refused')
  await eventually(
    async () => (await membersOf(upgraded)).find(one => one.node === 'c-1' && !one['active?']),
    'the old node to be left out of Raft',
  )
  await postToken(upgraded, 'after', helloService('after'))
  t.equal(await statusOf(second, 'after'), 200, 'the upgraded hosts go on')
  process.kill(JSON.parse(readFileSync(hosts.directoryOf('c/lock'), 'utf8')).pid, 'SIGKILL')
  await (await forgotten)?.kill9()
  const third = await hosts.start('c')
  await expectJoined(t, third, upgraded, 'the forgotten host is upgraded')
  await Promise.all([upgraded, second, third].map(waiter => waiter.kill9()))
}

/** A new host has no record of its cluster's release, and a router of that release has no Raft port that would show it. */
async function joinAcrossReleases(t: Test): Promise<void> {
  const released = unpackPrograms(LATEST_RELEASE).options
  const hosts = createHosts(t)
  const a = await hosts.start('a', [], ['--nodes', '1'], released)
  await postToken(a, 'before', helloService('before'))
  const wrongSecret = join(hosts.root, 'wrong-secret')
  writeFileSync(wrongSecret, 'a'.repeat(64))
  const stranger = [
    '--join',
    a.nodes[0]?.grpc ?? '',
    '--secret-file',
    wrongSecret,
    '--data-dir',
    hosts.directoryOf('x'),
  ]
  t.match(await runWaiter(stranger), { code: 1, stderr: /refuses this host: wrong cluster secret\. Start it/ })
  await expectJoined(t, await hosts.start('b', [a]), a, `a new host joins ${LATEST_RELEASE}`)

  const others = createHosts(t)
  const c = await others.start('c', [], ['--nodes', '1'])
  const d = await others.start('d', [c], ['--roles', 'router'], released)
  const e = await others.start('e', [c], ['--roles', 'router'])
  await expectBorrowing(t, { lender: d, borrower: e }, 'from-released', 'only a router is not upgraded')
  await postToken(c, 'before', helloService('before'))
  await expectJoined(t, await others.start('f', [c], [], released), c, `a host of ${LATEST_RELEASE} joins`)
}

t.test(`hosts of ${LATEST_RELEASE} and of this release join each other`, joinAcrossReleases)
t.test(`three hosts of ${LATEST_RELEASE} are upgraded one after the other under traffic`, upgradeHosts)
t.test('hosts of 0.5.0 are upgraded only all at once', skipRelease)
