// A host lists a container until its engine confirms the end, because `single-instance` depends on that.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createExampleDefinition } from '@waiter/testkit/scheduler-contract'
import t from 'tap'
import type { ContainerRuntime } from '../../src/process/container-runtime.ts'
import { createProcessScheduler } from '../../src/process/process-scheduler.ts'
import type { Workload } from '../../src/process/workload.ts'

/** Stands in for an engine. The stop of its container resolves as `stopped` does. */
function createRuntime(stopped: Promise<boolean>): ContainerRuntime {
  const nothing = (): undefined => undefined
  const workload: Workload = {
    stored: { pid: null, startTicks: null, container: { name: 'waiter-me-1', isPublished: false } },
    watch: nothing,
    listProbedHosts: () => ({ service: [], page: [] }),
    inspect: async () => ({}),
    hasSurvivors: async () => false,
    readMemoryBytes: async () => null,
    readCpuMs: async () => null,
    readActivity: async () => null,
    readUsage: () => null,
    stop: () => stopped,
    release: nothing,
    detach: nothing,
  }
  return {
    status: { outage: null },
    adopt: () => workload,
    reserve: async () => ({ host: '127.0.0.1', ports: [1], create: () => workload, cancel: nothing }),
    rest: nothing,
    open: nothing,
    beginShutdown: nothing,
    close: async () => undefined,
  }
}

t.test('a container that a stop of Waiter leaves behind stays listed until the next Waiter has stopped it', async t => {
  const dataDir = mkdtempSync(join(tmpdir(), 'waiter-outage-'))
  t.teardown(() => rmSync(dataDir, { recursive: true }))
  const open = async (stopped: Promise<boolean>) => {
    const openContainers = () => createRuntime(stopped)
    const scheduler = await createProcessScheduler({ dataDir, cgroupPlace: null, openContainers })
    return { scheduler, events: scheduler.watch(new AbortController().signal)[Symbol.asyncIterator]() }
  }
  const readKinds = async ({ events }: Awaited<ReturnType<typeof open>>, last: string): Promise<string[]> => {
    const kinds: string[] = []
    for (let next = await events.next(); !next.done; next = await events.next())
      if (kinds.push(next.value.kind) && next.value.kind === last) break
    return kinds
  }

  const first = await open(Promise.resolve(false))
  const started = readKinds(first, 'instance')
  await first.scheduler.create(createExampleDefinition('s', '', { image: 'shop' }), 1, { term: 1 })
  await started
  const ending = readKinds(first, 'service-removed')
  await first.scheduler.stopAll(0, () => undefined)
  t.notOk((await ending).includes('service-removed'))

  const stop = Promise.withResolvers<boolean>()
  const second = await open(stop.promise)
  t.teardown(() => second.scheduler.stop())
  t.match((await second.events.next()).value, { kind: 'listing', services: [{ requested: 0, stopping: 1 }] })
  stop.resolve(true)
  t.equal((await readKinds(second, 'service-removed')).at(-1), 'service-removed')
})
