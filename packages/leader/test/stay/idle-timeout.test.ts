import type { ServiceDefinition } from '@waiter/services'
import t from 'tap'
import { LeaderWorld, service } from '../support/leader-world.ts'

const MINUTE = 60_000

t.test('the idle timeout stops all instances of a service, and the next request starts it again', async t => {
  const w = new LeaderWorld()
  await w.start()
  t.teardown(() => w.stop())
  const lasting = service('lasting', { 'idle-timeout-mins': 0 })
  const passing = service('passing', { 'idle-timeout-mins': 1, 'min-instances': 2 })
  const router = w.router('a')
  /** Returns the instance that served the request. */
  const ask = async (definition: ServiceDefinition): Promise<string> => {
    router.request(definition)
    await w.quiesce()
    const [instanceId = ''] = [...(router.services.get(definition.id)?.inUse ?? [])].find(([, used]) => used > 0) ?? []
    t.equal(router.waiting, 0, 'the request gets a slot')
    router.finish(definition.id, instanceId)
    await w.quiesce()
    return instanceId
  }
  const listed = () => [lasting, passing].map(({ id }) => w.view(id) && w.scheduler.running(id).length)
  const [kept, first] = [await ask(lasting), await ask(passing)]

  await w.pass(MINUTE - 1, 1_000)
  t.strictSame(listed(), [1, 2], 'nothing stops before the timeout')
  await w.pass(1)
  t.strictSame(listed(), [1, undefined], 'idle-timeout-mins 0 keeps a service')
  t.strictSame(w.scheduler.running(passing.id), [], 'no instance is left')

  t.not(await ask(passing), first, 'a new instance serves')
  t.strictSame(listed(), [1, 2], 'the service has the same id')
  t.equal(await ask(lasting), kept)
})
