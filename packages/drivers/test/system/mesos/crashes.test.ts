import { isDeepStrictEqual } from 'node:util'
import { WaiterError } from '@waiter/base'
import t, { type Test } from 'tap'
import { FENCE } from '../../mesos/open-scheduler.ts'
import { define, idsOf, startRig } from '../../mesos/rig.ts'

type Rig = Awaited<ReturnType<typeof startRig>>

const IMAGES = { idle: {} }
/** It runs no process, and so never becomes healthy. */
const SERVICE = define({ image: 'idle', cmd: '' })

/** Takes a service through its life. After `crash` a new leader repeats the step. */
async function runLife(t: Test, rig: Rig, arrange: (crash: () => void) => void): Promise<void> {
  const { mesos, store, lead, runningIds, skipUntil } = rig
  let leader = lead()
  arrange(() => {
    leader.stop()
    leader = lead()
  })
  const step = async (count: number, order: () => Promise<unknown>): Promise<string[]> => {
    for (let acting: unknown; acting !== leader;) {
      acting = leader
      let isDone = false
      const ordering = order()
        .catch(error => acting === leader && t.error(error))
        .then(() => {
          isDone = true
        })
      const isSettled = () =>
        runningIds().length === count &&
        (leader.view.services.get('s')?.requested ?? 0) === count &&
        isDeepStrictEqual(idsOf(leader.view.inState('s', 'starting')), runningIds())
      await skipUntil(`${count} tasks`, () => isDone && (acting !== leader || isSettled()))
      await ordering
    }
    return runningIds()
  }
  const [instanceId = ''] = await step(1, () => leader.scheduler.create(SERVICE, 1, FENCE))
  const three = await step(3, () => leader.scheduler.scale('s', 3, FENCE))
  const two = await step(2, () => leader.scheduler.kill({ serviceId: 's', instanceId, graceMs: 0, reason: '' }, FENCE))
  t.strictSame([...two, instanceId].sort(), three, 'only the chosen task was lost')
  await step(0, () => leader.scheduler.delete('s', FENCE))
  arrange(() => undefined)
  const ids = mesos.launched().map(({ task_id }) => task_id.value)
  t.equal(new Set(ids).size, ids.length, 'no id was launched twice')
  t.strictSame([...store.entries.keys()], ['mesos/mesos/framework'])
  await skipUntil('one framework', () => mesos.master.frameworks.size === 1, 10_000)
}

t.test('the result is the same after a crash at each call and each write', async t => {
  for (let point = 1, isReached = true; isReached; point++)
    await t.test(`crash at ${point}`, async t => {
      isReached = false
      const rig = await startRig(t, { images: IMAGES })
      let seen = 0
      await runLife(t, rig, crash => {
        const count = (): undefined => void (++seen === point && crash())
        rig.store.onWrite = count
        rig.mesos.faults.onCall = count
      })
      isReached = seen >= point
    })
})

for (const seed of [1, 2, 3, 4, 5])
  t.test(`the result is the same with the faults of seed ${seed}`, async t => {
    const rig = await startRig(t, { images: IMAGES, seed, masters: 2, agents: [{}, {}] })
    const { faults } = rig.mesos
    faults.rates = { failedCall: 0.1, rescindedOffer: 0.3, splitOffer: 0.5, splitRecord: 0.5, duplicateUpdate: 0.5 }
    rig.store.onWrite = () => {
      if (faults.random() < 0.2)
        throw new WaiterError('No majority.', { code: 'WTR_STORE_UNAVAILABLE', status: 503, retryable: true })
    }
    await runLife(t, rig, () => undefined)
  })
