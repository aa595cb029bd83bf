// The release steps of an object, with nothing but kubectl. The test deletes all volumes of the installation.
import { once } from 'node:events'
import { createServer, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { OBJECT_API_VERSION, OBJECT_KIND } from '@waiter/services'
import { eventually } from '@waiter/testkit'
import t from 'tap'
import { SKIPS_LONG_TESTS } from '../support/long-tests.ts'
import { run } from '../support/namespaces/commands.ts'
import { apply, findWaiter, get, IMAGES, kubectl } from './fixture.ts'
import { readCommandsFrom, untilSettled } from './installation.ts'
import { CONTROL_PLANE_HOST, NETWORKS } from './layout.ts'

const LONG = { skip: SKIPS_LONG_TESTS, timeout: 600_000 }
const WAIT = { everyMs: 500, timeoutMs: 90_000 }
const ADDRESS = NETWORKS.ipv4.host(CONTROL_PLANE_HOST)
const OBJECT = ['--namespace=team', 'wt/migrated']
const SERVER = `exec node -e 'http.createServer((_, response) => response.end(process.env.V)).listen(8080); process.on("SIGTERM", process.exit)'`

t.setTimeout(LONG.timeout)
t.test('an object migrates, fails, retries, returns, and repeats no step after a lost store', LONG, async t => {
  // Each step asks this server for its result.
  const calls: ServerResponse[] = []
  const database = createServer((_, response) => calls.push(response))
  await once(database.listen(0, ADDRESS).unref(), 'listening')
  t.teardown(() => kubectl(['delete', '--ignore-not-found', ...OBJECT]).finally(() => database.closeAllConnections()))
  const step = `wget -O- http://${ADDRESS}:${(database.address() as AddressInfo).port}/$V`
  const untilStep = (index: number) => eventually(() => calls[index], `step ${index}`, WAIT)
  const { url, key, routersUrl } = await findWaiter()
  const ask = async () => await (await fetch(routersUrl, { headers: { 'x-waiter-token': 'migrated.team' } })).text()
  const answerWhen = async (condition: string): Promise<string> => {
    await kubectl(['wait', ...OBJECT, `--for=condition=${condition}`, '--timeout=90s'])
    return await ask()
  }

  await deploy('one', step)
  const first = await untilStep(0)
  t.match((await get(...OBJECT)).status.conditions[0], { type: 'Ready', status: 'False' })
  first.end()
  t.equal(await answerWhen('Ready'), 'one')
  const token = await fetch(`${url}/token?token=migrated.team`, { headers: { authorization: `Bearer ${key}` } })
  t.has(await token.json(), { 'auto-tune': true, 'concurrency-level': 250 })

  await deploy('two', step)
  await untilStep(1).then(call => call.writeHead(500).end())
  t.equal(await answerWhen('Stalled'), 'one')
  await kubectl(['annotate', ...OBJECT, 'waiter/show-output=true'])
  t.match(await eventually(async () => (await get(...OBJECT)).status.output, 'the output', WAIT), '500 Internal')
  const { message } = (await get(...OBJECT)).status.conditions[0]
  await kubectl(/"kubectl (.*?)"/.exec(message)![1]!.split(' '))
  await untilStep(2).then(call => call.end())
  t.equal(await answerWhen('Ready'), 'two')
  const events = await kubectl(['describe', ...OBJECT])
  for (const event of [/Warning +ReleaseStepFailed/, /Normal +ReleaseStepSucceeded/]) t.match(events, event)

  await deploy('three', step)
  const interrupted = await untilStep(3)
  const loseStore = readCommandsFrom('kubectl -n waiter scale').slice(0, 4)
  await run('bash', ['-ec', loseStore.join('\n')], { timeoutMs: 240_000 })
  await untilSettled()
  interrupted.end()
  t.equal(await answerWhen('Ready'), 'three')
  await deploy('one', step)
  t.equal(await answerWhen('Ready'), 'one')
  t.equal(calls.map(({ req }) => req.url).join(' '), '/one /two /two /three')
})

function deploy(word: string, step: string): Promise<void> {
  const spec = { image: IMAGES.shell, cmd: SERVER, cpus: 0.01, mem: 128, authentication: 'disabled' }
  return apply({
    apiVersion: OBJECT_API_VERSION,
    kind: OBJECT_KIND,
    metadata: { name: 'migrated', namespace: 'team' },
    spec: { ...spec, env: { V: word }, 'release-cmd': step },
  })
}
