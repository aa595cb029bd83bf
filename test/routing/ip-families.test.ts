// Runs for each loopback address that the machine has.
import { networkInterfaces } from 'node:os'
import { withBrackets } from '@waiter/base'
import { eventually, fastKitchenCommand, startWaiter } from '@waiter/testkit'
import t from 'tap'
import { readRequestLog } from '../support/request-log.ts'

const own = Object.values(networkInterfaces()).flatMap(addresses => addresses ?? [])

for (const host of ['127.0.0.1', '::1']) {
  const skip = !own.some(({ address }) => address === host) && `optional: this machine lacks ${host}`
  t.test(`a cluster that listens on :: works at ${host}`, { skip }, async t => {
    await using waiter = await startWaiter({
      args: ['--nodes', '2', '--host', '::', '--advertise', withBrackets(host)],
      config: {
        'authenticator-config': { 'one-user': { 'allow-remote-access': true } },
        'cluster-config': { host: '::' },
        'gossip-config': { 'probe-interval-ms': 500, 'probe-timeout-ms': 250 },
      },
    })
    const body = JSON.stringify({ cmd: fastKitchenCommand(), cpus: 0.1, mem: 128, version: '1' })
    t.match(await waiter.request({ host, method: 'POST', path: '/token?token=web', body }), { status: 200 })
    for (const port of waiter.ports) {
      const headers = { 'x-waiter-token': 'web' }
      await eventually(
        async () => (await waiter.request({ host, port, headers })).status === 200 || undefined,
        'a response',
      )
      await eventually(async () => {
        const { state } = JSON.parse((await waiter.request({ host, port, path: '/state/gossip' })).text)
        return state.counts['packets-received'] > 0 || undefined
      }, 'a gossip packet of the other router')
    }
    const line = await eventually(() => readRequestLog(waiter).find(one => one['remote-addr']), 'the request log')
    t.equal(line['remote-addr'], host)
  })
}
