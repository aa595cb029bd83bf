import { copyFileSync, existsSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { eventually, type StartedWaiter } from '@waiter/testkit'
import t from 'tap'
import { untilLed } from '../support/control-nodes.ts'
import { helloService, postToken } from '../support/services.ts'
import { createHosts, untilVoters } from '../support/several-hosts.ts'

const warningsOf = async (waiter: StartedWaiter): Promise<string> => String((await waiter.api('/status')).warnings)

t.test('a leader with a wrong clock hands over, and a host without the secret does not start', async t => {
  const hosts = createHosts(t)
  const setClock = (name: string, byMs: number): void =>
    writeFileSync(join(hosts.root, `${name}.clock`), new Float64Array([byMs]), { flag: byMs === 0 ? 'w' : 'r+' })
  const preload = new URL('../support/movable-clock.mjs', import.meta.url).href
  const start = (name: string, seeds: readonly StartedWaiter[] = []) => {
    setClock(name, 0)
    const environment = { MOVED_CLOCK: join(hosts.root, `${name}.clock`), NODE_OPTIONS: `--import=${preload}` }
    return hosts.start(name, seeds, ['--nodes', '1'], { environment })
  }
  const a = await start('a')
  const all = [a, ...(await Promise.all([start('b', [a]), start('c', [a])]))]
  await untilVoters(a, ['a-1', 'b-1', 'c-1'])
  const { leaderId, term } = await untilLed(a)
  const name = leaderId.slice(0, 1)
  const wrong = all.find(({ nodes }) => nodes[0]?.id === leaderId)!

  setClock(name, 120_000)
  const named = new RegExp(`The clock of ${leaderId} (\\(this host\\) )?is 120 s ahead of the clocks of most hosts`)
  // Routers keep comparing clocks, and a reading includes the delay of its call. So a slow one says 119 s or 121 s.
  const untilNamed = (what: string, read: () => Promise<string>) =>
    t.resolves(eventually(async () => named.test(await read()) || undefined, `${what} to name the clock`))
  for (const waiter of all) await untilNamed('the status', () => warningsOf(waiter))
  for (const waiter of all.filter(one => one !== wrong)) {
    await untilLed(waiter, term)
    await postToken(waiter, `at-${waiter.port}`, helloService('written'))
    await untilNamed('the overview', async () => String((await waiter.api('/overview')).warnings))
  }
  const overview = { path: '/overview', headers: { accept: 'application/json' } }
  await untilNamed("the wrong host's overview", async () => (await wrong.request(overview)).text)

  await wrong.kill9()
  const secretFile = join(hosts.directoryOf(name), 'cluster-secret')
  rmSync(secretFile)
  await t.rejects(start(name), /cluster-secret is missing.* Copy that file from .*[abc]-1 at 127\.0\.0\.1\d:\d+/s)
  t.notOk(existsSync(secretFile), 'it makes no new secret')
  copyFileSync(hosts.secretFile, secretFile)
  await postToken(await start(name), 'back', helloService('back'))
})
