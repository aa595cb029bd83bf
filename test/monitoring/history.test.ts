import { existsSync, readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { eventually, type StartedWaiter } from '@waiter/testkit'
import t from 'tap'
import { helloService, postToken } from '../support/services.ts'
import { createHosts, untilVoters } from '../support/several-hosts.ts'

t.test("the history survives a stop, kill -9, and the loss of the leader's host with its disk", async t => {
  const hosts = createHosts(t)
  const folderOf = (host: string): string => join(hosts.directoryOf(host), 'history')
  const filesOf = (host: string): string[] =>
    existsSync(folderOf(host)) ? readdirSync(folderOf(host)).filter(name => name.endsWith('.v1')) : []
  const untilShown = (waiter: StartedWaiter, requests: number) =>
    eventually(async () => {
      const { status, text } = await waiter.request({ path: '/history?token=shop' })
      const history = status === 200 ? JSON.parse(text) : undefined
      if (history?.totals.requests >= requests) return history
      throw new Error(`${status} ${history === undefined ? text : JSON.stringify(history.totals)}`)
    }, `${requests} requests in the history`)
  const send = async (waiter: StartedWaiter, count: number): Promise<void> => {
    for (let sent = 0; sent < count; sent++)
      await waiter.request({ path: '/hello', headers: { 'x-waiter-token': 'shop' } })
  }

  const first = await hosts.start('a')
  await postToken(first, 'shop', helloService('shop', { 'min-instances': 1 }))
  t.notOk(existsSync(folderOf('a')), 'nothing is written before the first request')
  await send(first, 5)
  await untilShown(first, 5)
  await first.interrupt()

  const second = await hosts.start('a')
  const { totals, deployments } = await untilShown(second, 5)
  t.hasStrict(totals, { requests: 5, errors: 0, 'cold-starts': 1, instances: 1 }, 'after a stop')
  t.equal(deployments.length, 1)
  const earlier = new Set(filesOf('a').map(name => name.split('-')[2]))
  await send(second, 3)
  const { start, columns } = await untilShown(second, 8)
  const lastStepMs = Date.parse(start) + 10_000 * columns.requests.findLastIndex(Boolean)
  const hasLastInterval = (host: string) => () =>
    filesOf(host)
      .map(name => name.split('-'))
      .find(([, toSeconds, writer]) => !earlier.has(writer) && Number(toSeconds) * 1_000 > lastStepMs)
  await eventually(hasLastInterval('a'), 'the interval to be written', { timeoutMs: 60_000 })
  await second.kill9()

  const a = await hosts.start('a')
  t.equal((await untilShown(a, 8)).totals.requests, 8, 'after kill -9')
  const [b] = [await hosts.start('b', [a]), await hosts.start('c', [a])]
  await untilVoters(a, ['a-1', 'b-1', 'c-1'])
  // The list shows new voters while the joint configuration still needs a. Each write commits one step of that change.
  for (const name of ['joint', 'final']) await postToken(a, name, helloService(name))
  for (const host of ['b', 'c']) await eventually(hasLastInterval(host), `the copy on ${host}`)
  await a.kill9()
  rmSync(folderOf('a'), { recursive: true })
  t.equal((await untilShown(b, 8)).totals.requests, 8, 'under a new leader')
  t.not((await b.api('/token-demand?token=shop')).intervals.length, 0, 'the simulator gets the same record')
})
