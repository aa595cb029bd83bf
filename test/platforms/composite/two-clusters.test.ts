import { startWaiter } from '@waiter/testkit'
import t from 'tap'
import { describeService, onTheFly } from '../../support/services.ts'
import { backendCommand } from '../backend.ts'
import { openKubernetesDouble } from '../kubernetes/double.ts'

t.test('each of two Kubernetes clusters runs only its own services', async t => {
  await using east = await openKubernetesDouble()
  await using west = await openKubernetesDouble()
  const platforms = { east: east.config['scheduler-config'], west: west.config['scheduler-config'] }
  await using waiter = await startWaiter({ config: { 'scheduler-config': { platforms, 'default-platform': 'west' } } })
  for (const [cluster, choice] of [
    [east, { name: 'chosen', scheduler: 'east' }],
    [west, { name: 'default' }],
  ] as const) {
    const description = describeService(backendCommand({ VERSION: choice.name }), { ...cluster.parameters, ...choice })
    t.equal((await waiter.request({ headers: onTheFly(description) })).text, choice.name)
    t.match(String((await cluster.inventory()).services), new RegExp(`^waiter-service-${choice.name}-\\w+$`))
  }
})
