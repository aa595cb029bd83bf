import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { eventually } from '@waiter/testkit'
import { run } from '../../support/namespaces/commands.ts'
import { startDaemon } from './daemons.ts'
import { TestEngine } from './engine.ts'
import { ADDRESSES, type EngineKind, type HostName, STATE } from './layout.ts'

const HOST_SCRIPT = join(import.meta.dirname, 'host.sh')

/** Creates the bridge to which further hosts connect. No link leads anywhere else. */
export async function createNetwork(): Promise<void> {
  await ip([], ['link set lo up', 'link add hosts up type bridge', `address add ${ADDRESSES.a}/24 dev hosts`])
}

/** Creates a host with a network, files and an engine of its own. All hosts share the temporary folder. */
export async function createHost(kind: EngineKind, host: Exclude<HostName, 'a'>): Promise<TestEngine> {
  const ready = `${STATE}/${host}/ready`
  const hold = ['sh', '-c', `touch ${ready} && exec sleep infinity`]
  const { pid } = startDaemon(`host-${host}`, [
    'unshare',
    '--net',
    '--mount',
    '--uts',
    'bash',
    HOST_SCRIPT,
    host,
    ...hold,
  ])
  await eventually(() => existsSync(ready) || undefined, `the namespaces of host ${host}`)
  const wrapper = ['nsenter', `--target=${pid}`, '--net', '--mount', '--uts', 'env', `--chdir=${process.cwd()}`]
  await ip([], [`link add host-${host} up master hosts type veth peer name eth0 netns ${pid}`])
  await ip(wrapper, ['link set lo up', 'link set eth0 up', `address add ${ADDRESSES[host]}/24 dev eth0`])
  const engine = new TestEngine(kind, host, wrapper)
  await engine.start()
  return engine
}

async function ip(wrapper: readonly string[], commands: readonly string[]): Promise<void> {
  await run('env', [...wrapper, 'ip', '-batch', '-'], { input: commands.join('\n') })
}
