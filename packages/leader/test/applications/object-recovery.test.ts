// What the leader does for the token of a Kubernetes object when the store or the data has been lost.
import t, { type Test } from 'tap'
import { beginWithToken } from '../support/token-world.ts'

const OBJECT = { owner: 'namespace team', 'release-cmd': 'migrate' }

/** Begins the first step of a token. */
async function begin(t: Test, keys: object = {}) {
  const w = await beginWithToken(t)
  const begun: string[] = []
  w.scheduler.tasks.onBegin = id => void begun.push(id)
  const ask = async (): Promise<void> => {
    w.leader.need(w.resolve().definition, w.resolve().reference)
    await w.pass(6_000, 250)
  }
  const succeed = async (): Promise<void> => {
    w.scheduler.tasks.exit(begun.at(-1)!, 0)
    await w.pass(6_000, 250)
  }
  const lose = async (key: string): Promise<string> => {
    const { value, version } = (await w.store.get(key))!
    await w.store.compareAndSet(key, version, undefined)
    return value
  }
  await w.write('1', { ...OBJECT, ...keys })
  await ask()
  return { w, begun, ask, succeed, lose }
}

t.test('a service without a record starts after its step, and ends with its token', async t => {
  const { w, succeed, lose } = await begin(t)
  await lose(`services/${w.resolve().serviceId}`)
  await w.changeLeader()
  await w.pass(12_000, 1_000)
  await succeed()
  t.strictSame(w.versions(), ['1'])
  await w.write('1', { deleted: true })
  await w.pass(120_000, 4_000)
  t.equal(w.scheduler.services.size, 0)
})

t.test('a service keeps its pod until its token is back, and ends if that has another version', async t => {
  const { w, succeed, lose } = await begin(t)
  await succeed()
  await w.stop()
  for (const key of [`services/${w.resolve().serviceId}`, 'tokens/shop']) await lose(key)
  await w.start()
  await w.pass(120_000, 4_000)
  t.strictSame(w.versions(), ['1'])
  await w.write('2', OBJECT)
  await w.pass(420_000, 4_000)
  t.strictSame(w.versions(), [])
})

t.test('a request does not repeat a step whose success only the platform knows', async t => {
  const { w, begun, ask, succeed, lose } = await begin(t)
  await succeed()
  await w.reboot(async () => {
    const { runs } = JSON.parse(await lose('release-steps/shop'))
    Object.assign(w.scheduler.tasks, { listKeptRuns: async () => runs })
  })
  await ask()
  t.strictSame([w.versions(), begun.length], [['1'], 1])
})

t.test('a step runs again when the platform has lost its data', async t => {
  const { w, begun, ask, succeed } = await begin(t, { 'single-instance': true, 'data-directory': true })
  await succeed()
  const { runs } = JSON.parse((await w.store.get('release-steps/shop'))!.value)
  Object.assign(w.scheduler.tasks, { listKeptRuns: async () => runs })
  w.scheduler.setTrouble(w.resolve().serviceId, { cause: 'release-step', message: 'The claim has gone.' })
  await w.pass(6_000, 250)
  await ask()
  t.strictSame([w.versions(), begun.length], [[], 2])
  await succeed()
  t.strictSame([w.versions(), begun.length], [['1'], 2])
})
