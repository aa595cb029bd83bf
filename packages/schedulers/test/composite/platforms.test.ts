import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { VirtualClock, WarpClock } from '@waiter/testkit/clock'
import { MemoryScheduler } from '@waiter/testkit/memory-scheduler'
import { createExampleDefinition, SchedulerView } from '@waiter/testkit/scheduler-contract'
import t, { type Test } from 'tap'
import { choosePlatform } from '../../src/composite/choose-platform.ts'
import { schedulerError } from '../../src/errors.ts'
import type { PlatformOutage, PlatformStatus } from '../../src/scheduler.ts'
import { MapStore } from '../support/map-store.ts'
import { openComposite } from './open-composite.ts'

const FENCE = { term: 1 }
const TROUBLE = 'Platform west is unreachable: connection refused'
const define = (id: string, scheduler?: string) => createExampleDefinition(id, 'true', scheduler ? { scheduler } : {})

/** A platform that can be down. Its instances listen on `port`. */
class Driver extends MemoryScheduler {
  isDown = false
  port = 0

  outage(): PlatformOutage | null {
    return this.isDown ? { sinceMs: 1, reason: 'connection refused' } : null
  }

  override async *watch(signal: AbortSignal) {
    if (this.isDown) throw new Error('no listing')
    for await (const event of super.watch(signal))
      yield event.kind === 'instance' ? { ...event, instance: { ...event.instance, port: this.port } } : event
  }
}

function createWorld(t: Test) {
  const world = { east: new Driver(), west: new Driver(), store: new MapStore(), clock: new WarpClock() }
  world.clock.fastForward(t, 100)
  const elect = async () => {
    const { store, clock } = world
    const { scheduler, stop } = openComposite({ east: () => world.east, west: () => world.west }, { store, clock })
    t.teardown(stop)
    const view = new SchedulerView(scheduler)
    await view.until('a listing', () => view.listings > 0)
    return { scheduler, view, stop }
  }
  return { ...world, elect }
}

/** A leader has started the service `w` on `west` and saved its checkpoint. Then both have gone down. */
async function loseLeaderAndPlatform(t: Test) {
  const world = createWorld(t)
  const backend = { status: 200 }
  const server = createServer((_, response) => response.writeHead(backend.status).end()).listen(0, '127.0.0.1')
  t.teardown(() => void server.close())
  await once(server, 'listening')
  world.west.port = (server.address() as AddressInfo).port
  const first = await world.elect()
  await first.scheduler.create(define('w', 'west'), 1, FENCE)
  await world.store.untilSize(2)
  first.stop()
  world.west.isDown = true
  return { ...world, backend }
}

t.test('the parameter wins over the image, and the image over the default', async t => {
  const platforms = ['local', 'east', 'west'].map(name => ({ name, runsImages: name !== 'local' }))
  for (const [description, settings, expected] of [
    [{}, {}, 'local'],
    [{}, { defaultPlatform: 'west', imagePlatform: 'east' }, 'west'],
    [{ image: 'a' }, {}, 'east'],
    [{ image: 'a' }, { defaultPlatform: 'west' }, 'west'],
    [{ image: 'a' }, { imagePlatform: 'west' }, 'west'],
    [{ image: 'a' }, { platforms: platforms.slice(0, 1) }, 'local'],
    [{ image: 'a', scheduler: 'west' }, {}, 'west'],
    [{ scheduler: 'shell' }, {}, 'local'],
    [{ image: 'a', scheduler: 'constructor' }, {}, 'east'],
  ] as const)
    t.equal(choosePlatform(description, { platforms, ...settings }), expected, JSON.stringify([description, settings]))
})

t.test('an outage holds back the services of one platform, and says why', async t => {
  const { west, elect } = createWorld(t)
  const { scheduler, view } = await elect()
  let platforms: readonly PlatformStatus[] = []
  scheduler.watchPlatforms(report => {
    platforms = report
  })
  await scheduler.create(define('w', 'west'), 1, FENCE)
  west.isDown = true
  const instance = await view.until('the outage', () => view.instances('w').find(one => one.isPlatformDown))
  t.match(instance, { state: 'healthy', extra: { platform: 'west' } })
  t.strictSame(
    platforms.map(({ outage }) => outage?.reason),
    [undefined, 'connection refused'],
  )
  await t.rejects(scheduler.logs(instance, ''), { code: 'WTR_PLATFORM_UNREACHABLE' })
  await t.rejects(scheduler.create(define('new', 'west'), 1, FENCE), { message: TROUBLE, retryable: true })
  await scheduler.create(define('e'), 1, FENCE)
  await view.untilHealthy('e', 1)
  t.strictSame(
    ['w', 'new', 'e'].map(id => view.services.get(id)?.startTrouble ?? null),
    [{ cause: 'platform-unreachable', message: TROUBLE }, { cause: 'platform-unreachable', message: TROUBLE }, null],
  )
  t.equal(view.services.get('w')?.lostPlatform, 'west')
  await scheduler.delete('new', FENCE)
  await scheduler.update({ ...define('w', 'west'), statusPage: 'missing' }, FENCE)

  west.isDown = false
  await view.until('the postponed update', () => view.services.get('w')?.definition.statusPage === 'missing')
  t.notOk(view.services.get('w')?.startTrouble)
  t.notOk(view.instances('w')[0]?.isPlatformDown)
  t.equal(platforms[1]?.outage, null)
  t.equal(view.listings, 1, 'the other platform was not listed again')
})

t.test('a platform is checked for an outage once a second, and four times as often while its calls fail', async t => {
  const clock = new VirtualClock()
  const state = { checks: 0, isFailing: false }
  const driver = Object.assign(new Driver(), {
    isFailing: () => state.isFailing,
    outage: () => {
      state.checks++
      return null
    },
  })
  t.teardown(openComposite({ west: () => driver }, { clock }).stop)
  const countChecks = async (): Promise<number> => {
    await clock.advance(1_000)
    state.checks = 0
    await clock.advance(2_000)
    return state.checks
  }
  t.equal(await countChecks(), 2)
  state.isFailing = true
  t.equal(await countChecks(), 8)
})

t.test('a service that a busy platform has not created yet shows the reason until it exists', async t => {
  const { west, elect } = createWorld(t)
  const { scheduler, view } = await elect()
  const create = west.create
  west.create = () => Promise.reject(schedulerError('WTR_MARATHON_BUSY', 'Too many deployments.'))
  await t.rejects(scheduler.create(define('w', 'west'), 1, FENCE), { code: 'WTR_MARATHON_BUSY' })
  t.strictSame(await view.until('the reason', () => view.services.get('w')?.startTrouble ?? undefined), {
    cause: 'start-refused',
    message: 'Too many deployments.',
  })
  west.create = create
  await scheduler.create(define('w', 'west'), 1, FENCE)
  await view.untilHealthy('w', 1)
  t.notOk(view.services.get('w')?.startTrouble)
})

t.test('a leader that is elected during an outage keeps the instances of its predecessor', async t => {
  const { west, backend, elect } = await loseLeaderAndPlatform(t)
  const { scheduler, view } = await elect()
  t.match(view.history[0], { services: [{ requested: 1, instances: [{ state: 'healthy', port: west.port }] }] })
  await scheduler.create(define('e'), 1, FENCE)
  await view.untilHealthy('e', 1)
  backend.status = 503
  await view.until('a failed health check', () => view.inState('w', 'healthy').length === 0)

  west.machine.delete('w')
  west.isDown = false
  await view.until('the real listing', () => !view.services.has('w'))
  t.strictSame([...view.services.keys()], ['e'])
})

t.test('an old checkpoint is not used', async t => {
  const { west, clock, elect } = await loseLeaderAndPlatform(t)
  clock.advance(6 * 60_000)
  const { view } = await elect()
  t.equal(view.services.size, 0)
  west.isDown = false
  await view.untilHealthy('w', 1)
})

t.test('the checkpoint survives a lost store response, and is deleted with the last service', async t => {
  const { store, elect } = createWorld(t)
  const { scheduler } = await elect()
  store.lostAnswers = 1
  await scheduler.create(define('e'), 1, FENCE)
  await store.untilSize(2)
  await scheduler.delete('e', FENCE)
  await t.resolves(store.untilSize(0))
})

t.test('a service stays where it runs, and is deleted everywhere', async t => {
  const { east, west, elect } = createWorld(t)
  await west.create(define('moved'), 1, FENCE)
  for (const driver of [east, west]) await driver.create(define('twice', 'west'), 1, FENCE)
  const { scheduler, view } = await elect()
  await scheduler.create(define('moved'), 1, FENCE)
  await scheduler.scale('moved', 2, FENCE)
  t.equal(west.machine.services.get('moved')?.requested, 2)
  t.strictSame(
    view.instances('twice').map(({ extra }) => extra),
    [{ platform: 'west' }],
  )
  await scheduler.delete('twice', FENCE)
  t.strictSame(
    [east, west].map(({ machine }) => [...machine.services.keys()]),
    [[], ['moved']],
  )
})

t.test('a service that an earlier leader creates late appears in a listing', async t => {
  const { west, elect } = createWorld(t)
  const { view } = await elect()
  await west.create(define('late'), 1, FENCE)
  await view.untilHealthy('late', 1)
  t.equal(view.listings, 2)
})

t.test('the requested count is published again after a failed kill', async t => {
  const { east, elect } = createWorld(t)
  const { scheduler, view } = await elect()
  await scheduler.create(define('e'), 1, FENCE)
  const [instance] = await view.untilHealthy('e', 1)
  east.kill = () => Promise.reject(new Error('the answer was lost'))
  await t.rejects(scheduler.kill({ ...instance!, graceMs: 0, reason: 'idle' }, FENCE))
  await view.until('the count', () => view.history.at(-1)?.kind === 'service')
})

t.test('a task of a platform without tasks is refused, although the hosts have them', async t => {
  const east = () => Object.assign(new Driver(), { tasks: undefined })
  const { scheduler, stop } = openComposite({ east }, { hosts: new MemoryScheduler() })
  t.teardown(stop)
  await t.rejects(scheduler.tasks!.place(define('e')), {
    code: 'WTR_NO_TASKS',
    message: /platform east cannot run tasks/,
  })
})
