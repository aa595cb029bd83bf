import { cpSync } from 'node:fs'
import { userInfo } from 'node:os'
import { join } from 'node:path'
import { eventually, type StartedWaiter, startWaiter } from '@waiter/testkit'
import { type CommandLine, createCommandLine } from '../../packages/cli/test/support/command-line.ts'
import { listEntries } from '../day/population.ts'
import { SmallServices } from '../growth/small-services.ts'
import { restoreEntries } from '../growth/stored-tokens.ts'

/** The largest installation has twice 40 instances, which leaves room for those that the commands start. */
const INSTANCES_PER_SCALE = 0.4
const LINES_PER_SCALE = 1_000
const KNATIVE_SERVICE = {
  apiVersion: 'serving.knative.dev/v1',
  kind: 'Service',
  metadata: { name: 'shop' },
  spec: { template: { spec: { containers: [{ image: 'shop:1' }] } } },
}

export interface Installation extends AsyncDisposable {
  readonly waiter: StartedWaiter
  readonly command: CommandLine
  /** A description of a token. */
  readonly description: object
  /** The values of the `{placeholders}` in commands and paths. */
  readonly values: Record<string, string>
}

/** Starts a Waiter with sleeping tokens. The token `busy` has many instances and log lines, and `busy` and `old` many versions. */
export async function install(scale: number, tokens: number): Promise<Installation> {
  await using stack = new AsyncDisposableStack()
  const services = stack.adopt(new SmallServices(), made => made.remove())
  // Unlike the tests, a Waiter looks up the account behind each new connection by default.
  const environment = { WAITER_AUTHENTICATOR_CONFIG__ONE_USER__ALLOW_OTHER_ACCOUNTS: 'false' }
  const waiter = stack.use(await startWaiter({ environment }))
  const command = stack.adopt(createCommandLine(waiter.url), made => made.remove())
  const [description, user] = [services.describe('small'), userInfo().username]
  const cmd = String(description['cmd'])
  await restoreEntries(waiter, listEntries({ count: tokens, updatedShare: 0.5, cmd, user }))
  const run = async (...args: string[]): Promise<void> => {
    const { code, stderr } = await command.runHere(args)
    if (code !== 0) throw new Error(`waiter ${args.join(' ')}: ${stderr}`)
  }
  const write = (token: string, keys: object) =>
    run('create', token, '--json', command.file('token.json', { ...description, name: token, ...keys }))
  const instances = Math.ceil(scale * INSTANCES_PER_SCALE)
  const lines = Math.ceil((scale * LINES_PER_SCALE) / instances)
  const busy = { cmd: `seq ${lines}; ${cmd}`, 'min-instances': instances, 'max-instances': instances }
  for (let version = 0; version <= scale; version++) {
    await write('busy', { ...busy, version: `v${version}` })
    await write('old', { version: `v${version}` })
  }
  const running = Array.from({ length: instances }, (_, at) => `running-${at}`)
  for (const token of running) await write(token, {})
  for (const token of [...running, 'old', 'busy']) await run('ping', token)
  const findAll = async () => {
    const [{ instances: found }] = await waiter.api('/apps?token=busy&include=healthy-instances')
    return found['healthy-instances'].length === instances ? found['healthy-instances'][0] : undefined
  }
  const instance = await eventually(findAll, 'the instances of busy', { everyMs: 200, timeoutMs: 120_000 })
  cpSync(new URL('../../examples/hello', import.meta.url), join(command.directory, 'hello'), { recursive: true })
  command.file('apply.json', { ...description, token: 'applied' })
  command.file('knative.json', KNATIVE_SERVICE)
  command.file('secrets.env', 'FIRST=1\nSECOND=2\n')
  const values = {
    user,
    url: waiter.url,
    // `waiter compare` takes this for another cluster.
    alias: waiter.url.replace('127.0.0.1', 'localhost'),
    data: waiter.dataDirectory,
    home: command.directory,
    node: waiter.nodes[0]!.id,
    service: (await waiter.api('/apps?token=busy'))[0]['service-id'],
    instance: instance.id,
    host: instance.host,
    now: new Date().toISOString(),
  }
  const kept = stack.move()
  return { waiter, command, description, values, [Symbol.asyncDispose]: () => kept.disposeAsync() }
}
