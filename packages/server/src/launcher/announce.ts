import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { styleText } from 'node:util'
import type { RunningCluster } from './cluster.ts'
import type { DataPaths } from './data-directory.ts'
import { EXAMPLE, suggestFirstStep } from './first-step.ts'

type Platforms = readonly (readonly [name: string, settings: { readonly kind: string }])[]

/** Prints that Waiter is ready, as one line of JSON or as text. */
export function announceReady(
  cluster: RunningCluster,
  options: { readonly isJson: boolean; readonly data: DataPaths; readonly platforms: Platforms },
): void {
  const routers = cluster.nodes.flatMap(node => node.http || [])
  if (options.isJson) {
    process.stdout.write(`${JSON.stringify({ ready: true, routers, pid: process.pid, nodes: cluster.nodes })}\n`)
    return
  }
  const [url] = routers
  if (url === undefined) {
    process.stdout.write('\nWaiter is ready. This host has no routers, so send requests to another one.\n')
    return
  }
  const firstStep = suggestFirstStep(url, {
    isTerminal: process.stdout.isTTY === true,
    isCheckout: process.env['npm_lifecycle_event'] === 'start' && existsSync(EXAMPLE),
  })
  const others = cluster.nodes.flatMap(node => [node.public ?? [], node.https ?? []].flat())
  const { output, stop } = describeInstances(options.platforms, options.data)
  process.stdout.write(`
Waiter is ready.

  routers    ${[...routers, ...others].join('  ')}
  dashboard  ${url}/
  services   ${url}/apps
  data       ${options.data.path}
  logs       ${join(options.data.logs, '*.log')}
  instances  ${output}

${firstStep}
${stop}
`)
}

/** Says where the output of instances is, and what Ctrl-C does to them. Only processes are local and stop with Waiter. */
export function describeInstances(
  platforms: Platforms,
  data: Pick<DataPaths, 'scheduler'>,
): { readonly output: string; readonly stop: string } {
  const local = `${join(data.scheduler, 'work')}  (stdout and stderr of each)`
  const remote = platforms.flatMap(([name, { kind }]) => (kind === 'process' ? [] : name))
  if (remote.length === 0) return { output: local, stop: 'Ctrl-C stops everything.' }
  const names = remote.join(', ')
  const hasProcesses = remote.length < platforms.length
  return {
    output: `${hasProcesses ? `${local}\n             and ` : ''}on ${names}  (waiter logs shows their output)`,
    stop: `Ctrl-C stops Waiter${hasProcesses ? ' and its processes' : ''}. Instances on ${names} keep running.`,
  }
}

/** Prints the warning after all other startup output, so that it is not overlooked. */
export function warnOfOpenAccess(problem: string): void {
  const title = styleText(['bold', 'red'], 'WARNING', { stream: process.stderr })
  process.stderr.write(`\n${title}: ${problem}\n\n`)
}
