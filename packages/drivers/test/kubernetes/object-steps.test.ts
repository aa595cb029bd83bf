import { listVersions, type StepRun } from '@waiter/services'
import t from 'tap'
import { registerStepPod } from '../../src/kubernetes/tasks/object-step-gate.ts'
import { config, ObjectWorld } from './object-world.ts'

const SPEC = { image: 'shop:1', version: 'one', 'release-cmd': 'migrate' }
const [FIRST, SECOND] = [`step-${'1'.repeat(32)}`, `step-${'2'.repeat(32)}`]
const token = 'shop.team'

class StepWorld extends ObjectWorld {
  get status() {
    return this.objects.get('shop')!.status!
  }

  /** Returns the true condition, once the reconciler has caught up. */
  async settle(): Promise<string> {
    await this.clock.advance(25_000)
    const { type, reason } = this.status.conditions!.find(({ status }) => status === 'True')!
    return `${type} ${reason}`
  }

  register(pod: string): Promise<string> {
    return registerStepPod(this.createApi(), { namespace: 'team', name: 'shop' }, FIRST, pod)
  }

  begin(): Promise<string> {
    this.put('shop', SPEC)
    this.lead()
    return this.settle()
  }

  run(id: string, state: StepRun['state'], atMs = 1_234): Promise<string> {
    const [latest] = listVersions(this.tokens.get(token)!, undefined, { token, config, requester: undefined })
    const run = { key: SPEC.image, serviceId: latest!.serviceId, version: 'one', user: 'namespace team', atMs }
    this.runs = [{ ...run, task: { id, place: 'pods' }, state, directory: null } as StepRun]
    return this.settle()
  }
}

t.test('an idle object runs its step without a request, and is ready only after it', async t => {
  using world = new StepWorld()
  t.equal(await world.begin(), 'Reconciling Progressing')
  t.ok(world.starts > 0)
  t.equal(await world.run(FIRST, 'running'), 'Reconciling ReleaseStepRunning')
  t.equal(await world.run(FIRST, 'succeeded'), 'Ready Idle')
  t.equal(world.events.join(), 'Normal Progressing,Normal ReleaseStepRunning,Normal ReleaseStepSucceeded,Normal Idle')
})

t.test('a failed step stalls the object, and an annotation repeats it once', async t => {
  using world = new StepWorld()
  await world.begin()
  t.equal(await world.run(FIRST, 'failed'), 'Stalled ReleaseStepFailed')
  t.equal(world.events.at(-1), 'Warning ReleaseStepFailed')
  t.match(world.status.conditions![0]!.message, `wt/shop waiter/retry-step=${FIRST}`)
  t.equal(world.status.output, undefined)
  world.annotate('shop', { 'waiter/show-output': 'true', 'waiter/retry-step': 'another' })
  t.equal(await world.settle(), 'Stalled ReleaseStepFailed')
  t.match(world.status.output, 'no such table')
  world.annotate('shop', { 'waiter/retry-step': FIRST })
  t.equal(await world.settle(), 'Reconciling Progressing')
  world.lead()
  t.equal(await world.run(SECOND, 'failed'), 'Stalled ReleaseStepFailed')
  t.equal(world.retries, 1)
  world.put('shop', { ...SPEC, env: { A: 'b' } })
  t.equal(await world.settle(), 'Reconciling Progressing', 'the failure does not hold for a corrected spec')
  t.equal(await world.run(SECOND, 'unknown'), 'Stalled ReleaseStepUnknown')
})

t.test('the status gives its runs back to an empty store, even after a refused spec', async t => {
  using world = new StepWorld()
  await world.begin()
  await world.run(FIRST, 'succeeded')
  Object.assign(world, { runs: [], starts: 0 }).tokens.clear()
  world.put('shop', { ...SPEC, mem: -1 })
  t.equal(await world.settle(), 'Stalled InvalidSpec')
  t.equal(await world.begin(), 'Ready Idle')
  t.match(world.runs, [{ state: 'succeeded', task: { id: FIRST }, atMs: 1_234, directory: null }])
  t.equal(world.starts, 0)
})

t.test('a version whose step ran when the store was lost is started again', async t => {
  using world = new StepWorld()
  await world.begin()
  await world.run(FIRST, 'running')
  await world.register('pod')
  Object.assign(world, { runs: [], starts: 0 }).tokens.clear()
  world.lead()
  t.equal(await world.settle(), 'Reconciling ReleaseStepRunning')
  t.equal(world.starts, 1)
})

t.test('a success returns to a store that has kept the token, so the step does not run twice', async t => {
  using world = new StepWorld()
  await world.begin()
  await world.run(FIRST, 'failed')
  const snapshot = world.runs
  world.annotate('shop', { 'waiter/retry-step': FIRST })
  await world.settle()
  await world.run(SECOND, 'succeeded', 2_000)
  for (const [runs, isWithdrawnAtStart] of [
    [snapshot, false],
    [[], false],
    [snapshot, true],
    // A leader has stored the success, and has died before it ended the withdrawal.
    [world.runs, true],
  ]) {
    Object.assign(world, { runs, isWithdrawnAtStart, starts: 0, statusWrites: 0 }).lead()
    t.equal(await world.settle(), 'Ready Idle')
    t.match(world.runs, [{ state: 'succeeded', task: { id: SECOND } }])
    t.strictSame([world.starts, world.statusWrites, world.isWithdrawnAtStart], [0, 0, false])
  }
})

t.test('the dropped success of an earlier version does not return', async t => {
  using world = new StepWorld()
  await world.begin()
  await world.run(FIRST, 'succeeded')
  world.put('shop', { ...SPEC, image: 'shop:2' })
  await world.settle()
  Object.assign(world, { runs: [] }).lead()
  await world.settle()
  t.strictSame(world.runs, [])
})

t.test('only a failure whose output can be shown advises the annotation for it', async t => {
  using world = new StepWorld()
  await world.begin()
  await world.run(FIRST, 'failed')
  t.match(world.status.conditions![0]!.message, 'show-output')
  Object.assign(world, { runs: [] }).tokens.clear()
  t.equal(await world.begin(), 'Stalled ReleaseStepFailed')
  t.notMatch(world.status.conditions![0]!.message, 'show-output')
})

t.test('the status lets one pod run a step, once it lists the run', async t => {
  using world = new StepWorld()
  t.equal(await world.register('a'), 'gone')
  await world.begin()
  t.equal(await world.register('a'), 'unlisted')
  await world.run(FIRST, 'running')
  t.equal(await world.register('a'), 'registered')
  await world.run(FIRST, 'succeeded')
  t.strictSame([await world.register('a'), await world.register('b')], ['registered', 'taken'])
})

t.test('a step whose command had not begun when the store was lost needs no annotation', async t => {
  using world = new StepWorld()
  await world.begin()
  await world.run(FIRST, 'running')
  Object.assign(world, { runs: [], starts: 0 }).tokens.clear()
  t.equal(await world.begin(), 'Reconciling Progressing')
  t.ok(world.starts > 0)
  t.equal(await world.register('late'), 'unlisted')
})

t.test('a version that was withdrawn after its step stays withdrawn', async t => {
  using world = new StepWorld()
  await world.begin()
  world.isWithdrawnAtStart = true
  await world.run(FIRST, 'succeeded')
  t.equal(world.retries, 0)
})
