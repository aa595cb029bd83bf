import { adoptStepRun, STEP_RUNS_MAX, type StepRecord } from '@waiter/applications'
import { STORE_PREFIXES, type StepRun, type TaskState } from '@waiter/services'
import { createMemoryStore } from '@waiter/store'
import { createTestLogger } from '@waiter/testkit'
import t from 'tap'
import { StoredObjectSteps } from '../src/control/applications/stored-object-steps.ts'

const runOf = (key: string, state: StepRun['state'], atMs: number) =>
  ({ key, serviceId: key, state, atMs, task: { id: `${key}${atMs}`, place: 'pods' }, isRecovered: true }) as StepRun
const outline = ({ runs }: StepRecord): string => runs.map(({ task, state }) => `${task.id} ${state}`).join(', ')

/** Recovers the lists one after another, while every task has this state. */
async function recover(state: object, ...lists: StepRun[][]): Promise<StepRecord> {
  const store = createMemoryStore()
  const tasks = { read: async () => ({ state: state as TaskState, output: [], next: 0, skipped: 0 }) }
  const steps = new StoredObjectSteps({ store, tasks, onChange: () => undefined, log: createTestLogger() })
  for (const list of lists) await steps.recover('shop', list)
  return JSON.parse((await store.get(`${STORE_PREFIXES.releaseSteps}shop`))!.value)
}

t.test('a step that ran when the store was lost gets the state of its task, and never begins again', async t => {
  const running = runOf('b', 'running', 2)
  const listed = [running, runOf('a', 'succeeded', 1)]
  const rows = [
    [{ kind: 'running' }, 'running'],
    [{ kind: 'ended', exitCode: 0 }, 'succeeded'],
    [{ kind: 'ended', exitCode: 1 }, 'failed'],
    [{ kind: 'unknown' }, 'unknown'],
  ] as const
  for (const [state, expected] of rows) t.equal(outline(await recover(state, listed)), `b2 ${expected}, a1 succeeded`)
  const givenUp = await recover({ kind: 'unknown' }, listed)
  t.equal(outline(adoptStepRun(givenUp, running)), 'b2 running, a1 succeeded', 'its pod is found later')
})

t.test('the later run of a step wins, whether the store or the status has it', async t => {
  const [failed, retried] = [[runOf('a', 'failed', 1)], [runOf('a', 'succeeded', 2)]]
  t.equal(outline(await recover({}, failed, retried)), 'a2 succeeded')
  t.equal(outline(await recover({}, retried, failed)), 'a2 succeeded')
})

t.test('a success is not lost if it was dismissed, replaced, or dropped from a full record', async t => {
  const rows: [StepRun[], boolean][] = [
    [[], true],
    [[runOf('a', 'failed', 1)], true],
    [[runOf('a', 'running', 2)], true],
    [[runOf('a', 'dismissed', 2)], false],
    [[runOf('a', 'running', 3)], false],
    [Array.from({ length: STEP_RUNS_MAX }, (_, at) => runOf(`b${at}`, 'succeeded', 3)), false],
  ]
  for (const [stored, expected] of rows) {
    const store = createMemoryStore()
    const steps = new StoredObjectSteps({ store, tasks: undefined, onChange: () => undefined, log: createTestLogger() })
    await store.compareAndSet(`${STORE_PREFIXES.releaseSteps}shop`, 0, JSON.stringify({ runs: stored }))
    void steps.mirror.run()
    await steps.mirror.ready
    t.equal(steps.isLost('shop', runOf('a', 'succeeded', 2)), expected)
    steps.mirror.stop()
  }
})
