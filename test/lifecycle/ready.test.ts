import { eventually, startWaiter } from '@waiter/testkit'
import t from 'tap'
import { controlPidOf, untilAllKnown } from '../support/control-nodes.ts'

t.test('/ready fails while the leader and the other node are silent', async t => {
  await using waiter = await startWaiter({ args: ['--nodes', '2'] })
  await untilAllKnown(waiter)
  const statusOf = async (path: string): Promise<number> => (await waiter.request({ path })).status
  const untilReadyIs = (status: number) =>
    eventually(async () => (await statusOf('/ready')) === status || undefined, `/ready to answer ${status}`, {
      everyMs: 500,
    })
  for (const path of ['/ready', '/ready?unless-all=true'])
    t.equal(await statusOf(path), 200, 'a cluster without tokens is ready')
  const control = controlPidOf(waiter, 'node-1')
  const otherRouter = Number(/"pid":(\d+),"hostname":"[^"]*","name":"node-2-router/.exec(waiter.log())?.[1])
  try {
    for (const pid of [control, otherRouter]) process.kill(pid, 'SIGSTOP')
    await untilReadyIs(503)
    t.equal(await statusOf('/status'), 200)
    process.kill(otherRouter, 'SIGCONT')
    await untilReadyIs(200)
    t.pass('another node is enough, even without a leader')
  } finally {
    for (const pid of [control, otherRouter]) process.kill(pid, 'SIGCONT')
  }
})
