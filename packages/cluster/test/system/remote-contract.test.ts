import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createProcessScheduler } from '@waiter/drivers/process'
import { FleetScheduler } from '@waiter/schedulers'
import { claimPorts, fastKitchenCommand } from '@waiter/testkit'
import { type Behaviour, createExampleDefinition, schedulerContract } from '@waiter/testkit/scheduler-contract'
import t from 'tap'
import { SKIPS_LONG_TESTS } from '../../../../test/support/long-tests.ts'
import { auth } from '../../../protocol/test/support/rpc-world.ts'
import { RemoteHost } from '../../src/remote/remote-host.ts'
import { openControl } from '../support/host-world.ts'

const SERVER = 'require("node:http").createServer((q,r)=>r.end("ok")).listen(process.env.PORT0)'
const answer = (status: string): string =>
  `exec ${process.execPath} -e 'let n=0;require("node:http").createServer((q,r)=>{n++;r.statusCode=${status};r.end()}).listen(process.env.PORT0)'`
const COMMANDS: Readonly<Record<Behaviour, string>> = {
  healthy: fastKitchenCommand(),
  fails: 'exit 3',
  silent: 'exec sleep 1000',
  stubborn: `exec ${process.execPath} -e 'process.on("SIGTERM",()=>{});${SERVER}'`,
  hiccups: answer('n===2?503:200'),
  sickens: answer('n===1?200:503'),
  pageless: answer('404'),
}

/** The hosts share one machine. With one range, two of them could give their instances the same port. */
const PORTS = [await claimPorts(), await claimPorts(), await claimPorts()]

/** As the suite leads. */
const TERM = 5

/** Everything that one leader has: a line to each host, whose scheduler another process keeps. */
async function openFleet(directories: readonly string[]) {
  const parts = await Promise.all(
    directories.map(async (dataDir, index) => {
      const hostId = `host-${index}`
      const [scheduler, idle, keeper] = [
        await createProcessScheduler({ dataDir, portRange: PORTS[index]! }),
        await openControl(hostId),
        await openControl(hostId),
      ]
      keeper.kept = scheduler
      const host = new RemoteHost({ hostId, term: TERM, auth, addresses: [idle.address, keeper.address] })
      return { scheduler, idle, keeper, host }
    }),
  )
  const fleet = new FleetScheduler({ firstWordMsMax: 60_000 })
  fleet.setHosts(parts.map(({ host }) => host))
  const leave = async (stop: (scheduler: (typeof parts)[number]['scheduler']) => Promise<void>): Promise<void> => {
    fleet.stop()
    await Promise.all(parts.map(({ scheduler }) => stop(scheduler)))
    for (const { idle, keeper, host } of parts) {
      host.close()
      idle.close()
      keeper.close()
    }
  }
  return { fleet, leave, parts }
}

for (const hosts of [1, 3]) {
  const cases = schedulerContract({
    open: async () => {
      const dataDir = mkdtempSync(join(tmpdir(), 'waiter-hosts-'))
      const directories = Array.from({ length: hosts }, (_, index) => join(dataDir, `host-${index}`))
      let opened = await openFleet(directories)
      return {
        scheduler: opened.fleet,
        reopen: async () => {
          await opened.leave(scheduler => scheduler.stop())
          opened = await openFleet(directories)
          return opened.fleet
        },
        close: async () => {
          await opened.leave(scheduler => scheduler.stopAll(0))
          rmSync(dataDir, { recursive: true, force: true, maxRetries: 3 })
        },
      }
    },
    define: (id, behaviour) => createExampleDefinition(id, COMMANDS[behaviour]),
  })
  const skip = hosts === 1 && SKIPS_LONG_TESTS
  t.test(`${hosts} by gRPC`, { skip }, async t => {
    for (const { title, run } of cases) await t.test(title, () => run())
  })
}

t.test('a host learns why a service is deleted', async t => {
  const dataDir = mkdtempSync(join(tmpdir(), 'waiter-hosts-'))
  const { fleet, leave, parts } = await openFleet([dataDir])
  t.teardown(async () => {
    await leave(one => one.stopAll(0))
    rmSync(dataDir, { recursive: true, force: true, maxRetries: 3 })
  })
  const { scheduler } = parts[0]!
  const calls = t.capture(scheduler, 'delete', scheduler.delete)
  await fleet.create(createExampleDefinition('s', COMMANDS.silent), 1, { term: TERM })
  await fleet.delete('s', { term: TERM }, 'No request for 1 minute.')
  t.equal(calls()[0]?.args[2], 'No request for 1 minute.')
})
