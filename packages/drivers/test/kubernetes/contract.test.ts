import type { RequestListener } from 'node:http'
import t from 'tap'
import { startFakeCluster } from '@waiter/testkit/kubernetes'
import { type Behaviour, createExampleDefinition, schedulerContract } from '@waiter/testkit/scheduler-contract'
import { openScheduler } from './open-scheduler.ts'

/** A server that chooses the status of its n-th response. */
const answering = (statusOf: (n: number) => number) => (): RequestListener => {
  let n = 0
  return (_, response) => response.writeHead(statusOf(++n)).end()
}

const images = {
  healthy: { serve: answering(() => 200) },
  fails: { command: ['/bin/sh', '-c', 'exit 3'] },
  silent: { serve: () => undefined },
  stubborn: { serve: answering(() => 200), ignoresSigterm: true },
  hiccups: { serve: answering(n => (n === 2 ? 503 : 200)) },
  sickens: { serve: answering(n => (n === 1 ? 200 : 503)) },
  pageless: { serve: answering(() => 404) },
} satisfies Record<Behaviour, unknown>

const cases = schedulerContract({
  open: async () => {
    const cluster = await startFakeCluster({ images })
    let open = await openScheduler(cluster, 5)
    return {
      scheduler: open.scheduler,
      reopen: async () => {
        open.stop()
        open = await openScheduler(cluster, 5)
        return open.scheduler
      },
      close: async () => {
        open.stop()
        await cluster[Symbol.asyncDispose]()
      },
    }
  },
  define: (id, behaviour) => createExampleDefinition(id, '', { image: behaviour }),
})

for (const { title, run } of cases) t.test(title, () => run())
