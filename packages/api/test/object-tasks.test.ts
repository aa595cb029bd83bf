import { nameObjectTask } from '@waiter/applications'
import t from 'tap'
import type { ApiParts } from '../src/api-context.ts'
import { TokenTasks } from '../src/tasks/token-tasks.ts'

t.test("the output and input of an object's command need both its user and its key", async t => {
  const tasks = { read: async () => ({ state: { kind: 'running' } }), send: async () => ({ taken: 1 }) }
  const as = (user: string, key?: string) =>
    new TokenTasks({ options: { cluster: { tasks } } } as unknown as ApiParts, user, key)
  const task = { id: nameObjectTask('alice', 'key'), place: 'platform:kubernetes' }
  t.has(await as('alice', 'key').read(task, 0, 0), { state: 'running' })
  t.strictSame(await as('alice', 'key').send(task, {}), { taken: 1 })
  for (const other of [as('alice'), as('alice', 'other'), as('bob', 'key')]) {
    await t.rejects(other.read(task, 0, 0), { status: 404 })
    await t.rejects(other.send(task, {}), { status: 404 })
  }
})
