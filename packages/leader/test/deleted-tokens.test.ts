import t, { type Test } from 'tap'
import { beginWithToken } from './support/token-world.ts'

const SECOND = 1_000

/** Runs a service with one instance, which is busy with a request. */
async function begin(t: Test) {
  const w = await beginWithToken(t)
  await w.write('1')
  const { definition, reference } = w.resolve()
  w.front.sourceTokens = [...reference]
  await w.send(1, definition)
  await w.pass(5 * SECOND, SECOND)
  return { w, definition }
}

t.test('a service of a deleted token finishes its requests without further instances', async t => {
  const { w, definition } = await begin(t)
  await w.write('1', { deleted: true })
  await w.send(10, definition)
  await w.pass(10 * SECOND, SECOND)
  t.equal(w.count(definition), 1)
  await w.write('1')
  await w.pass(10 * SECOND, SECOND)
  t.ok(w.count(definition) > 1, 'it scales again when the token is created again')
})

t.test('a failing service of a deleted token is deleted at once, also by a new leader', async t => {
  const { w, definition } = await begin(t)
  await w.answer(definition)
  const { machine } = w.scheduler
  machine.program = { startsAs: () => 'starting' }
  for (const instance of machine.running(definition.id)) machine.fail(instance)
  await w.stop()
  await w.write('1', { deleted: true })
  await w.start()
  await w.pass(SECOND, 100)
  t.strictSame([...machine.services.keys()], [])
})
