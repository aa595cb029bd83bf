import { eventually } from '@waiter/testkit'
import t from 'tap'
import { postToken, serviceIdOf } from '../support/services.ts'
import { engine, IMAGES, OPEN_REGISTRY, pushImage } from './fixture.ts'
import { imageService, listHealthy, startWaiterWithEngine, untilContainers } from './waiter.ts'

const IMAGE = `${OPEN_REGISTRY.name}/shop:latest`
const INSTANCES = 5

const waiter = await startWaiterWithEngine()
t.teardown(() => waiter.stop())

const moveTag = (version: string) =>
  pushImage(IMAGE, { from: IMAGES.fixedPort, config: { Env: [`VERSION=${version}`] } })
// A low price of waiting and cheap starts make idle instances stop soon.
const scaling = { cpus: 1, 'max-instances': INSTANCES, price: 1, wear: 0 }
const write = (version: string) =>
  postToken(waiter, 'shop', imageService(IMAGE, { version, env: { PORT: '8080' }, ...scaling }))
// Waiter must not repeat a POST, so it cannot hide a lost one.
const post = () =>
  waiter.request({ method: 'POST', path: '/sleep?300', body: 'x', headers: { 'x-waiter-token': 'shop' } })

t.test('an image with a fixed port scales from 0 to 5 and back', async t => {
  await moveTag('first')
  await write('1')
  t.strictSame(await engine.containers(), [], 'nothing runs before the first request')
  await using clients = startClients(4 * INSTANCES)
  await eventually(async () => (await listHealthy(waiter)).length === INSTANCES || undefined, 'five instances')
  await clients.untilOnly('first')
  t.equal((await engine.containers()).length, INSTANCES)
  await eventually(async () => {
    const all = await Promise.all((await engine.containers()).map(it => engine.api('GET', `/containers/${it.Id}/json`)))
    return all.every(({ HostConfig }) => HostConfig.CpuShares === 1024 / 4) || undefined
  }, 'the containers to divide the weight of their service')
  await clients[Symbol.asyncDispose]()
  t.strictSame([...new Set(clients.answers)], ['first'], `none of ${clients.answers.length} requests failed`)
  await untilContainers(0)
})

t.test('each version keeps its image after the tag has moved, also for a rollback', async t => {
  await moveTag('second')
  await using clients = startClients(2)
  await clients.untilOnly('first')
  const firstService = await serviceIdOf(waiter, { 'x-waiter-token': 'shop' })

  await write('2')
  await clients.untilOnly('second')
  // The rollback must start new containers, or it would not need the image.
  t.match(await waiter.request({ method: 'DELETE', path: `/apps/${firstService}` }), { status: 200 })
  const isGone = async () => (await engine.containers()).every(it => it.Labels['waiter.service'] !== firstService)
  await eventually(async () => (await isGone()) || undefined, 'the containers of the first version to end')

  await moveTag('third')
  t.match(await waiter.request({ method: 'POST', path: '/token-rollback?token=shop' }), { status: 200 })
  await clients.untilOnly('first')
  await clients[Symbol.asyncDispose]()
  t.strictSame([...new Set(clients.answers)], ['first', 'second'], `none of ${clients.answers.length} requests failed`)
})

/** Each client sends one request after the other. An answer is the version that gave it, or the failure. */
function startClients(count: number) {
  const answers: string[] = []
  let isDone = false
  const running = Array.from({ length: count }, async () => {
    while (!isDone)
      answers.push(await post().then(({ status, text }) => (status === 200 ? text : `${status} ${text}`), String))
  })
  return {
    answers,
    /** Waits until the latest answers all come from this version. */
    async untilOnly(version: string): Promise<void> {
      const enough = answers.length + 2 * count
      const isOnly = () => answers.length >= enough && answers.slice(-2 * count).every(answer => answer === version)
      await eventually(() => isOnly() || undefined, `answers of "${version}"`).catch(error => {
        throw new Error(`${error.message}; the latest is: ${answers.at(-1)}`)
      })
    },
    async [Symbol.asyncDispose](): Promise<void> {
      isDone = true
      await Promise.all(running)
    },
  }
}
