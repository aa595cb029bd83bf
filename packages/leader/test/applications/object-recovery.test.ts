// These tests show how the leader recovers an object's token when the store or the data has been lost.
import { WaiterError } from '@waiter/base'
import { createServicesConfig, listVersions } from '@waiter/services'
import { computeStanding } from '@waiter/status'
import { computeObjectStatus } from '@waiter/status/objects'
import t, { type Test } from 'tap'
import { beginWithToken, type TokenWorld } from '../support/token-world.ts'

const OBJECT = { owner: 'namespace team', 'release-cmd': 'migrate' }
const DATA = { 'single-instance': true, 'data-directory': true }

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

/** Returns the true condition of an object whose step has not begun. */
async function describeObject(w: TokenWorld): Promise<string> {
  const record = JSON.parse((await w.store.get('tokens/shop'))!.value)
  const facts = { token: 'shop', config: createServicesConfig(), nowMs: w.clock.wallMs() }
  const versions = listVersions(record, undefined, { ...facts, requester: undefined })
  const services = w.leader.status.explain([w.resolve().serviceId]).map(({ status }) => status)
  const standing = computeStanding({
    ...facts,
    record,
    versions,
    services,
    rollout: undefined,
    findSuspension: () => undefined,
  })
  const input = { ...facts, generation: 1, present: {}, refusal: undefined, steps: { key: 'new', runs: [] } }
  const { conditions } = computeObjectStatus({ ...input, served: { standing, url: '' } })
  const { type, message } = conditions!.find(({ status }) => status === 'True')!
  return `${type}: ${message}`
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
    Object.assign(w.scheduler.tasks, { readStepHistory: async () => ({ finishedRuns: runs }) })
  })
  await ask()
  t.strictSame([w.versions(), begun.length], [['1'], 1])
})

t.test('a step runs again when the platform has lost its data', async t => {
  const { w, begun, ask, succeed } = await begin(t, DATA)
  await succeed()
  const { runs } = JSON.parse((await w.store.get('release-steps/shop'))!.value)
  Object.assign(w.scheduler.tasks, { readStepHistory: async () => ({ finishedRuns: runs }) })
  w.scheduler.setTrouble(w.resolve().serviceId, { cause: 'release-step', message: 'The claim has gone.' })
  await w.pass(6_000, 250)
  await ask()
  t.strictSame([w.versions(), begun.length], [[], 2])
  await succeed()
  t.strictSame([w.versions(), begun.length], [['1'], 2])
})

for (const [title, keys, isDataMissing, expected] of [
  ['repeats its step on a claim that the failed step has created', DATA, true, [[], 3]],
  ['does not repeat its step on the same claim', DATA, false, [['1'], 2]],
  ['does not repeat a step that had no claim', {}, true, [['1'], 2]],
] as const)
  t.test(`the fallback ${title}`, async t => {
    const { w, begun, ask, succeed } = await begin(t, keys)
    await succeed()
    const first = w.resolve()
    await w.visit()
    await w.pass(120_000, 4_000)
    await w.reboot()
    const { runs: finishedRuns } = JSON.parse((await w.store.get('release-steps/shop'))!.value)
    const history = { finishedRuns, isDataMissing }
    Object.assign(w.scheduler.tasks, { readStepHistory: async () => history })
    await w.write('2', { ...OBJECT, ...DATA })
    await ask()
    history.isDataMissing = false
    w.scheduler.tasks.exit(begun[1]!, 1)
    await w.pass(6_000, 250)
    w.leader.need(first.definition, first.reference)
    await w.pass(6_000, 250)
    t.strictSame([w.versions(), begun.length], expected)
    if (begun.length === 3) await succeed()
    t.strictSame(w.versions(), ['1'])
  })

t.test('a refusal to read the earlier steps delays a version, and does not withdraw it', async t => {
  const { w, begun, ask, succeed } = await begin(t)
  await succeed()
  await w.visit()
  await w.pass(120_000, 4_000)
  const refusal = new WaiterError('Kubernetes answered with 403.', { code: 'WTR_KUBERNETES_REFUSED', status: 503 })
  Object.assign(w.scheduler.tasks, { readStepHistory: () => Promise.reject(refusal) })
  await w.write('2', OBJECT)
  await ask()
  t.equal(begun.length, 1)
  t.match(await describeObject(w), /^Reconciling: .*answered with 403/)
  Object.assign(w.scheduler.tasks, { readStepHistory: undefined })
  await ask()
  t.equal(begun.length, 2)
  await succeed()
  t.ok(w.versions().includes('2'))
})
