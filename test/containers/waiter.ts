// Starts Waiter beside the test engine, and compares what it knows with what runs.
import { eventually, type StartedWaiter, type StartWaiterOptions, startWaiter } from '@waiter/testkit'
import type { Description } from '../support/services.ts'
import { engine } from './fixture.ts'

export function startWaiterWithEngine(options: StartWaiterOptions = {}): Promise<StartedWaiter> {
  const config = { 'scheduler-config': { containers: { socket: engine.socket } }, ...options.config }
  return startWaiter({ ...options, config })
}

export function imageService(image: string, changes: Description = {}): Description {
  return { image, cpus: 0.01, mem: 64, version: '1', ...changes }
}

/** Waits until the engine has this number of containers, counting those that do not run. */
export async function untilContainers(count: number): Promise<void> {
  await eventually(async () => (await engine.containers()).length === count || undefined, `${count} containers`)
}

/** Lists the ids of the instances that Waiter counts as healthy. */
export async function listHealthy(waiter: StartedWaiter): Promise<string[]> {
  const apps: { 'service-id': string }[] = await waiter.api('/apps')
  const details = await Promise.all(apps.map(app => waiter.api(`/apps/${app['service-id']}`)))
  const active: { id: string; 'healthy?': boolean }[] = details.flatMap(app => app.instances['active-instances'])
  return active.flatMap(instance => (instance['healthy?'] ? [instance.id] : [])).sort()
}
