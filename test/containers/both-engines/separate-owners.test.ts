/** `separate-owners`: Bob's instances, tasks and build steps try to connect to an instance of Alice. */
import { join } from 'node:path'
import { eventually, request, startWaiter } from '@waiter/testkit'
import t, { type Test } from 'tap'
import { createCommandLine } from '../../../packages/cli/test/support/command-line.ts'
import { writeFiles } from '../../../packages/cli/test/support/folders.ts'
import { actAs, configureLogins, keyOf } from '../../support/logins.ts'
import { postToken } from '../../support/services.ts'
import { engine, IMAGES } from '../fixture.ts'
import { imageService } from '../waiter.ts'

/** Returns the address of the only container. */
async function findAddress(): Promise<string> {
  const [{ Id } = { Id: '' }] = await engine.containers()
  const { NetworkSettings } = await engine.api('GET', `/containers/${Id}/json`)
  return Object.values<{ IPAddress: string }>(NetworkSettings.Networks)[0]?.IPAddress ?? ''
}

async function probe(t: Test, containers: object): Promise<Readonly<Record<string, string | undefined>>> {
  const config = {
    ...configureLogins('root', ['alice', 'bob']),
    'scheduler-config': {
      containers: { socket: engine.socket, ...containers },
      process: { 'guest-account': 'nobody' },
    },
  }
  const waiter = await startWaiter({ config })
  const cli = createCommandLine(waiter.url)
  t.teardown(async () => {
    await waiter.stop()
    cli.remove()
  })
  const call = async (user: string, token: string, path = '/'): Promise<string> =>
    (await actAs(user, waiter).request({ path, headers: { 'x-waiter-token': token } })).text
  await postToken(
    actAs('alice', waiter),
    'wiki',
    imageService(IMAGES.shell, { 'run-as-user': 'alice', 'min-instances': 1 }),
  )
  t.equal(await call('alice', 'wiki'), '1', 'routers reach the instance')
  const host = await findAddress()
  t.equal((await request({ host, port: 8080 })).text, '1', 'so does each process of the host')

  // The registry shows that the container has a network at all.
  const fetch = (url: string, secs: number): string =>
    `timeout ${secs} wget -qO /dev/null ${url} && echo reached || echo blocked`
  const script = `echo "registry: $(${fetch(`http://${engine.address}:5000/v2/`, 20)}), Alice: $(${fetch(`http://${host}:8080/`, 1)})"`
  writeFiles(join(cli.directory, 'shop'), {
    Dockerfile: `FROM ${IMAGES.shell}\nCOPY probe.sh /\nRUN sh /probe.sh >/built\nCMD sh /probe.sh >/started; exec perl /server.pl`,
    'probe.sh': script,
    'waiter-app.yaml': { mem: 64, cpus: 0.01, 'min-instances': 1 },
  })
  await cli.runHere(['login'], { stdin: keyOf('bob') })
  t.match(await cli.runHere(['deploy', 'shop', '--watch-secs', '0']), { code: 0 })
  const found = {
    build: await call('bob', 'shop', '/read?/built'),
    instance: await call('bob', 'shop', '/read?/started'),
    task: (await cli.runHere(['run', 'shop', '--', 'sh /probe.sh'])).stdout,
  }
  t.equal(await call('alice', 'wiki'), '1')
  await eventually(async () => (await engine.containers()).length === 2 || undefined, 'the end of the task')
  await waiter.interrupt()
  const networks: { Name: string }[] = await engine.api('GET', '/networks')
  t.strictSame(
    networks.filter(({ Name }) => /^waiter-(?!builds)/.test(Name)),
    [],
    'a stop removes the networks',
  )
  return found
}

const BLOCKED = 'registry: reached, Alice: blocked\n'
const ALL_BLOCKED = { build: BLOCKED, instance: BLOCKED, task: BLOCKED }

t.test("no container reaches another owner's instance", async t => {
  t.strictSame(await probe(t, {}), ALL_BLOCKED)
})

if (process.env['TEST_LONG'] !== undefined) {
  t.test('nor does one if ports are published on loopback', async t => {
    t.strictSame(await probe(t, { 'publish-ports': true }), ALL_BLOCKED)
  })

  t.test('with the key off, instances reach each other', async t => {
    t.equal((await probe(t, { 'separate-owners': false }))['instance'], 'registry: reached, Alice: reached\n')
  })
}
