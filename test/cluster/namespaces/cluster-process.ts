// Starts and enters a cluster from outside.
import { type ChildProcess, type StdioOptions, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { cgroupOf, KEEPER } from '../../support/namespaces/keeper.ts'
import { KUBECONFIG, STATE, type Stack } from '../layout.ts'

export interface RunningCluster extends AsyncDisposable {
  /** The name of its cgroup. */
  readonly cgroup: string
  /** Resolves when the cluster has ended and its cgroups are gone. */
  readonly ended: Promise<unknown>
}

/** The cluster ends with this process, even if that gets SIGKILL. */
export async function startCluster(name: string, stack: Stack): Promise<RunningCluster> {
  if (findCluster(name) !== undefined) throw new Error(`The cluster "${name}" is running already.`)
  const prepare = ['bash', join(import.meta.dirname, 'control-plane.sh')]
  const init = [process.execPath, join(import.meta.dirname, '../kubernetes/init-main.ts'), stack]
  // A signal to this process's group must not end the keeper before it has cleaned up.
  const keeper = spawn('bash', [KEEPER, pidFileOf(name), ...prepare, ...init], {
    detached: true,
    stdio: ['pipe', 'pipe', 'inherit'],
  })
  const ended = once(keeper, 'exit')
  const isReady = await Promise.race([once(keeper.stdout, 'data').then(() => true), ended.then(() => false)])
  if (!isReady) throw new Error('The cluster did not start.')
  return {
    cgroup: cgroupOf(keeper),
    ended,
    async [Symbol.asyncDispose]() {
      keeper.stdin.destroy()
      await ended
    },
  }
}

/** Runs a command on the control plane, where `kubectl` and `helm` work, and where pods and Services can be reached. */
export function enterCluster(name: string, command: readonly string[], stdio: StdioOptions = 'inherit'): ChildProcess {
  const pid = requireCluster(name)
  const namespaces = [`--target=${pid}`, '--net', '--mount', '--uts', `--pid=/proc/${pid}/ns/pid_for_children`]
  const PATH = [join(process.execPath, '..'), `${STATE}/bin`, process.env['PATH']].join(':')
  // The folder is looked up again inside: a process that keeps the outer one has no valid working directory.
  return spawn('nsenter', [...namespaces, 'env', `--chdir=${process.cwd()}`, ...command], {
    stdio,
    env: { ...process.env, PATH, KUBECONFIG, KUBECACHEDIR: `${STATE}/cache` },
  })
}

export function stopCluster(name: string): void {
  process.kill(requireCluster(name), 'SIGKILL')
}

function requireCluster(name: string): number {
  const pid = findCluster(name)
  if (pid === undefined)
    throw new Error(`The cluster "${name}" is not running. Start it with \`npm run cluster -- start\`.`)
  return pid
}

function findCluster(name: string): number | undefined {
  if (!existsSync(pidFileOf(name))) return undefined
  const pid = Number(readFileSync(pidFileOf(name), 'utf8'))
  // The file may be left over, and the id may belong to another process by now.
  const commandLine = `/proc/${pid}/cmdline`
  return existsSync(commandLine) && readFileSync(commandLine, 'utf8').includes('/isolate.sh\0') ? pid : undefined
}

function pidFileOf(name: string): string {
  return `/run/waiter-cluster-${name}.pid`
}
