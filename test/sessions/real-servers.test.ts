/**
 * Sessions of the MCP SDK and of Socket.IO survive scaling, an update and the loss of the leader, behind three routers.
 * This test takes about a minute of CPU time, which is too long for CI.
 */
import { fileURLToPath } from 'node:url'
import { backendCommand, eventually, startWaiter } from '@waiter/testkit'
import t, { type Test } from 'tap'
import { controlPidOf, untilLed } from '../support/control-nodes.ts'
import { SKIPS_LONG_TESTS } from '../support/long-tests.ts'
import { describeService, postToken } from '../support/services.ts'
import { Crowd } from './crowd.ts'
import { connectMcp, connectSocketIo } from './session-clients.ts'

const SESSIONS = 200
/** Each session holds a slot with its stream or its poll, and new ones take 3/4 of the slots. So three instances suffice. */
const CONCURRENCY = SESSIONS / 2
/** The streams of sessions that open at once must fit the slots that an instance reserves for its sessions. */
const GROUP = SESSIONS / 20
const PEAK = SESSIONS * 1.6
/** A superseded version may keep an instance for a minute after its last request, and a reserve for streams fades as slowly. */
const PATIENTLY = { timeoutMs: 180_000, everyMs: 500 }

if (SKIPS_LONG_TESTS) {
  t.plan(0, SKIPS_LONG_TESTS)
  process.exit(0)
}

t.setTimeout(900_000)
const waiter = await startWaiter({ hasDefaultNodes: true })
const apps = [
  { token: 'mcp', file: '../support/mcp-backend.ts', affinity: 'header:mcp-session-id', connect: connectMcp },
  { token: 'chat', file: '../support/socket-io-backend.ts', affinity: 'cookie', connect: connectSocketIo },
].map(app => ({ ...app, crowd: new Crowd(app.connect, app.token, waiter.ports, GROUP) }))
type App = (typeof apps)[number]
t.teardown(async () => {
  await Promise.all(apps.map(({ crowd }) => crowd.stop()))
  await waiter.stop()
})

const deploy = ({ token, file, affinity }: App, version: string) =>
  postToken(
    waiter,
    token,
    describeService(backendCommand(fileURLToPath(new URL(file, import.meta.url))), {
      version,
      env: { VERSION: version },
      affinity,
      'concurrency-level': CONCURRENCY,
      'grace-period-secs': 120,
      // The remaining settings only make the test short.
      'session-idle-secs': 5,
      'fallback-period-secs': 10,
      price: 1,
      wear: 0,
    }),
  )

async function instancesOf({ token }: App): Promise<readonly { readonly port: number; readonly state: string }[]> {
  return (await waiter.api(`/explain?name=${token}`)).instances
}

/** Runs a step for both applications at once. Afterwards every session must still work. */
function step(name: string, work: (app: App, t: Test) => Promise<void>, before?: () => Promise<void>): void {
  t.test(name, { timeout: 400_000 }, async t => {
    await before?.()
    await Promise.all(
      apps.map(async app => {
        await work(app, t)
        await app.crowd.callAll()
        t.strictSame(app.crowd.errors.splice(0), [], `${app.token}: no error`)
        t.comment(`${app.token}: ${app.crowd.sessions.size} sessions on ${app.crowd.instances.size} instances`)
      }),
    )
  })
}

step('new sessions cause a scale-out', async (app, t) => {
  await deploy(app, '1')
  await app.crowd.fill(PEAK)
  t.equal(app.crowd.sessions.size, PEAK)
  t.ok(app.crowd.instances.size >= 4, `${app.crowd.instances.size} instances`)
})

step('a scale-in keeps an instance until its sessions have ended', async (app, t) => {
  const { crowd } = app
  await crowd.close((_session, index) => index % 8 >= 5)
  const { port } = await eventually(
    async () => (await instancesOf(app)).find(one => one.state === 'stopping' && crowd.instances.has(one.port)),
    'an instance with sessions to be unneeded',
    PATIENTLY,
  )
  await crowd.callAll()
  t.equal(crowd.sessions.size, SESSIONS)
  await crowd.close(({ last }) => last.port === port)
  const isGone = async () => (await instancesOf(app)).every(one => one.port !== port) || undefined
  await eventually(isGone, 'the instance to stop', PATIENTLY)
  await crowd.fill(SESSIONS)
  t.ok(crowd.instances.size >= 3, `${crowd.instances.size} instances`)
})

step('a new version gets the new sessions, and the old one keeps its own', async (app, t) => {
  const { crowd } = app
  await deploy(app, '2')
  await eventually(
    async () => {
      await crowd.close((_session, index) => index >= SESSIONS)
      return (await crowd.fill(SESSIONS + 3)).every(({ last }) => last.version === '2') || undefined
    },
    'the new version to take over at all routers',
    PATIENTLY,
  )
  await crowd.close((_session, index) => index % 2 === 0)
  t.strictSame([...new Set((await crowd.fill(SESSIONS)).map(({ last }) => last.version))], ['2'])
})

let termBefore = 0
step(
  'a killed leader loses no session',
  async (app, t) => {
    const { crowd } = app
    await Promise.all([crowd.callAll(), crowd.fill(SESSIONS + 10)])
    await untilLed(waiter, termBefore)
    // A new leader stops nothing at first, so the sessions must also outlast its first scale-down.
    const isScaledDown = async () => (await instancesOf(app)).some(({ state }) => state === 'stopping') || undefined
    await eventually(isScaledDown, 'the new leader to scale down', PATIENTLY)
    t.strictSame([...new Set([...crowd.sessions].map(({ last }) => last.version))].sort(), ['1', '2'])
  },
  async () => {
    const { leaderId, term } = await untilLed(waiter)
    termBefore = term
    process.kill(controlPidOf(waiter, leaderId), 'SIGKILL')
  },
)

step('without sessions both versions go to zero', async (app, t) => {
  await app.crowd.close(({ last }) => last.version === '1')
  await app.crowd.callAll()
  await app.crowd.close(() => true)
  await eventually(() => waiter.instanceProcesses().length === 0 || undefined, 'every instance to end', PATIENTLY)
  t.comment(`${app.token}: ${app.crowd.opened} sessions made ${app.crowd.calls} calls`)
})
