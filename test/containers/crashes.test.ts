import { isDeepStrictEqual } from 'node:util'
import { eventually, listProcesses } from '@waiter/testkit'
import t from 'tap'
import { postToken } from '../support/services.ts'
import { engine, IMAGES } from './fixture.ts'
import { imageService, listHealthy, startWaiterWithEngine } from './waiter.ts'

const INSTANCES = 3
/** A crash comes when the engine reports the first container in this state. */
const MOMENTS = process.env['TEST_LONG'] === undefined ? ['created'] : Array(5).fill(['created', 'running']).flat()

let waiter = await startWaiterWithEngine()
const first = waiter
t.teardown(async () => {
  await waiter.stop()
  await first.stop()
})

const CRASHES = {
  async Waiter() {
    await waiter.kill9()
    waiter = await startWaiterWithEngine({ dataDirectory: waiter.dataDirectory })
  },
  async 'the engine'() {
    await engine.kill()
    await engine.start()
  },
}

for (const [round, moment] of MOMENTS.entries()) {
  for (const [victim, crash] of Object.entries(CRASHES)) {
    t.test(`after kill -9 of ${victim} with a container just ${moment}, each instance runs once`, async t => {
      const token = `${victim.replace(' ', '-').toLowerCase()}-${round}`
      const count = { 'always-on': true, 'min-instances': INSTANCES, 'max-instances': INSTANCES }
      const written = postToken(waiter, token, imageService(IMAGES.web, { name: token, ...count }))
      const hasBegun = async () => (await engine.containers()).find(it => moment === 'created' || it.State === moment)
      await Promise.all([written, eventually(hasBegun, 'the first container', { everyMs: 10 })])
      await crash()

      t.strictSame(...(await untilSettled(INSTANCES)))
      t.match(await waiter.request({ headers: { 'x-waiter-token': token } }), { status: 200 })
      await waiter.request({ method: 'DELETE', path: `/token?token=${token}` })
      t.strictSame(...(await untilSettled(0)), 'nothing is left after the token is deleted')
    })
  }
}

/** Waits until Waiter, the engine and the kernel agree on this number of instances. Returns the seen and wanted state. */
async function untilSettled(count: number): Promise<[unknown, unknown]> {
  let states: [unknown, unknown] = ['no answer', 'an answer']
  const look = async (): Promise<true | undefined> => {
    const healthy = await listHealthy(waiter)
    const containers = (await engine.containers()).map(({ State, Labels }) => `${Labels['waiter.instance']} ${State}`)
    states = [
      { healthy: healthy.length, containers: containers.sort(), servers: countServers() },
      { healthy: count, containers: healthy.map(id => `${id} running`), servers: count },
    ]
    return isDeepStrictEqual(...states) || undefined
  }
  await eventually(look, `${count} instances`).catch(() => undefined)
  return states
}

/** Counts the servers that really run. An engine that has crashed could have forgotten one. */
function countServers(): number {
  const servers = listProcesses().filter(({ words }) => words.join(' ') === 'perl /server.pl')
  return servers.filter(({ parentPid }) => !servers.some(({ pid }) => pid === parentPid)).length
}
