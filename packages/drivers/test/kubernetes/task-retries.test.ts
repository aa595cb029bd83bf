// The work on a task's pod ends even if Kubernetes fails every call.
import { silentLogger } from '@waiter/base'
import { VirtualClock } from '@waiter/testkit/clock'
import t, { type Test } from 'tap'
import { createMemoryStore } from '../../../store/src/memory-store.ts'
import { ApiError } from '../../src/kubernetes/api/api-error.ts'
import type { Pod } from '../../src/kubernetes/api/objects.ts'
import { TaskPods } from '../../src/kubernetes/state/task-pods.ts'
import { PodSurvey, type PodSurveyOptions } from '../../src/kubernetes/tasks/pod-survey.ts'
import { TaskFollower, type TaskFollowerOptions } from '../../src/kubernetes/tasks/task-follower.ts'
import { PodTaskRecords, type PodTaskRecordsOptions } from '../../src/kubernetes/tasks/task-records.ts'
import { TIMES } from '../../src/kubernetes/times.ts'

const MINUTE_MS = 60_000
const POD = { namespace: 'team', name: 'step-0123abcd', key: 'key', hasSecret: false }

function begin(t: Test, httpStatus: number) {
  const stop = new AbortController()
  t.teardown(() => stop.abort())
  const paths: string[] = []
  const fail = async (path: string) => {
    paths.push(path)
    throw new ApiError('refused', { httpStatus })
  }
  const context = { clock: new VirtualClock(), signal: stop.signal, log: silentLogger, platform: 'kubernetes' }
  const records = new PodTaskRecords({ ...context, store: createMemoryStore() } as unknown as PodTaskRecordsOptions)
  return { ...context, records, paths, times: TIMES, api: { get: fail, delete: fail } }
}

for (const { begun, status, minutes, end } of [
  { status: 403, minutes: 10, end: { cause: 'not-started', message: /refused/ } },
  { begun: { uid: 'u', address: '127.0.0.1', credentialHash: '' }, status: 500, minutes: 65, end: { kind: 'lost' } },
])
  t.test(`a task that has ${begun ? '' : 'not '}begun is given up, and later its pod`, async t => {
    const parts = begin(t, status)
    const { records, clock } = parts
    void records.hold('step', (_, save) =>
      save({ atMs: clock.wallMs(), pod: POD, timeMsMax: 5 * MINUTE_MS, ...(begun && { begun }) }),
    )
    await clock.advance(1_000)
    new TaskFollower(parts as unknown as TaskFollowerOptions).mark('step')
    await clock.advance((minutes - 1) * MINUTE_MS)
    t.equal(records.all.get('step')?.end, undefined)
    await clock.advance(2 * MINUTE_MS)
    t.match(records.all.get('step'), { end, pod: POD })
    await clock.advance(65 * MINUTE_MS)
    t.match(records.all.get('step'), { end })
    t.equal(records.all.get('step')?.pod, undefined)
  })

t.test('unknown pods are reviewed only in allowed namespaces, and for a limited time', async t => {
  const parts = begin(t, 403)
  const { clock, paths } = parts
  const taskPods = new TaskPods(clock)
  const specOptions = () => ({ namespace: 'main', access: [{ users: ['*'], namespaces: ['team*'] }] })
  void new PodSurvey({ ...parts, taskPods, specOptions } as unknown as PodSurveyOptions)
  for (const namespace of ['other', 'team'])
    taskPods.change({
      metadata: { uid: namespace, namespace, name: POD.name, labels: { 'waiter/task': 'step' } },
    } as unknown as Pod)
  await clock.advance(26 * 60 * MINUTE_MS)
  t.strictSame([...new Set(paths.splice(0))], [`/api/v1/namespaces/team/pods/${POD.name}`])
  await clock.advance(10 * MINUTE_MS)
  t.strictSame(paths, [])
})
