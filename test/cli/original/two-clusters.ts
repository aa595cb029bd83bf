import { eventually, fastKitchenCommand, type StartedWaiter, startWaiter } from '@waiter/testkit'
import type { Test } from 'tap'
import { type CommandLine, createCommandLine, type Run } from '../../../packages/cli/test/support/command-line.ts'

/** Runs a command line in this process. The words are separated by spaces. */
type RunLine = (line: string, options?: Parameters<CommandLine['runHere']>[1]) => Promise<Run>

export interface TwoClusters extends CommandLine {
  readonly east: StartedWaiter
  readonly west: StartedWaiter
  /** With both clusters, and no sync group. New tokens go to east. */
  readonly apart: RunLine
  /** With both clusters in one sync group. */
  readonly grouped: RunLine
  /** Creates a token in west, then in east, and starts its service in both. @returns the service id */
  deploy(token: string, changes?: object): Promise<string>
  /** The number of services of a token in east and in west. */
  running(token: string): Promise<readonly number[]>
}

export const SERVICE = { cmd: fastKitchenCommand(), cpus: 0.1, mem: 128, version: '1' }

export async function startTwoClusters(t: Test): Promise<TwoClusters> {
  const start = async (name: string, config = {}): Promise<StartedWaiter> => {
    const waiter = await startWaiter({ config: { 'cluster-config': { name }, ...config } })
    t.teardown(() => waiter.stop())
    return waiter
  }
  const [east, west] = await Promise.all([
    start('east', { 'profile-config': { web: { defaults: { 'concurrency-level': 20 } } } }),
    start('west'),
  ])
  const commandLine = createCommandLine('')
  t.teardown(() => commandLine.remove())
  const clusters = [
    { name: 'east', url: east.url, 'default-for-create': true },
    { name: 'west', url: west.url },
  ]
  commandLine.file('.waiter.json', { clusters })
  commandLine.file('group.json', { clusters: clusters.map(cluster => ({ ...cluster, 'sync-group': 'all' })) })
  const apart: RunLine = (line, options) => commandLine.runHere(line.match(/\S+/g) ?? [], options)
  const succeed: RunLine = async (line, options) => {
    const run = await apart(line, options)
    if (run.code !== 0) throw new Error(`waiter ${line}: ${run.stdout}${run.stderr}`)
    return run
  }
  const list = (token: string) => Promise.all([east, west].map(waiter => waiter.api(`/apps?token=${token}`)))
  return {
    ...commandLine,
    east,
    west,
    apart,
    grouped: (line, options) => apart(`-C group.json ${line}`, options),
    running: async token => (await list(token)).map(services => services.length),
    deploy: async (token, changes) => {
      const stdin = JSON.stringify({ ...SERVICE, name: token, 'min-instances': 1, ...changes })
      for (const cluster of ['west', 'east']) await succeed(`-c ${cluster} create ${token} --json -`, { stdin })
      const id = JSON.parse((await succeed(`ping ${token} --json`)).stdout)['service-state']['service-id']
      await eventually(
        async () => (await list(token)).every(one => JSON.stringify(one).includes(id)) || undefined,
        `${token} to be listed`,
      )
      return id
    },
  }
}
