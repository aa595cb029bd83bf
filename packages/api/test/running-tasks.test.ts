import { createSimpleEntitlements } from '@waiter/services'
import t from 'tap'
import { listRunning, stopRunning } from '../src/tasks/running-tasks.ts'

t.test("a token's editor cannot interrupt its release step", async t => {
  const step = { key: 'tasks/step-1', value: JSON.stringify({ token: 'shop', user: 'alice', place: 'a', sinceMs: 1 }) }
  const cluster = { builds: { list: async () => ({ builds: [], silentHosts: [] }) } }
  const parts = {
    tokens: { find: () => ({ record: { owner: 'alice', 'run-as-user': 'alice', editor: 'bob' } }) },
    options: { cluster, store: { list: () => [step] }, entitlements: createSimpleEntitlements() },
  } as never
  const callOf = (requester: string) => ({ env: { requester } }) as never
  t.equal((await listRunning(callOf('alice'), parts)).tasks.length, 1)
  await t.rejects(stopRunning(callOf('bob'), parts, 'step-1'), { status: 404 })
})
