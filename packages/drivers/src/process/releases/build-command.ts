import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { setPriority } from 'node:os'
import { basename, join } from 'node:path'
import { WaiterError } from '@waiter/base'
import { waitAtMost } from '@waiter/schedulers/driver'
import type { BuildOrder } from '@waiter/services'
import { becomeUser, UNVEIL } from '../become-user.ts'
import { type Cgroup, moveToCgroup } from '../cgroup.ts'
import type { Cgroups } from '../cgroups.ts'
import { Members } from '../members.ts'
import { MemoryUse } from '../memory-use.ts'
import { readStat } from '../process-table.ts'
import type { ProcessTree } from '../process-tree.ts'
import { findBarrier } from '../sandboxes.ts'
import { killTree } from './claims.ts'
import type { HeldDirectory } from './release-directories.ts'
import { offerNode } from './release-environment.ts'
import type { ReleaseHost } from './release-host.ts'

const BYTES_PER_MIB = 1024 * 1024
/** A build that prints more than this is stopped. */
export const BUILD_OUTPUT_BYTES_MAX: number = 16 * BYTES_PER_MIB
const MEMORY_CHECK_MS = 1_000
/** How long the last output may take to arrive. The pipe stays open only if a process has escaped. */
const LAST_OUTPUT_MS_MAX = 1_000
/** Both values give a build about a tenth of the CPU time of an instance that competes with it. */
const NICENESS = 10
const CPU_WEIGHT = 10
const EXIT_NOT_FOUND = 127
const NO_CGROUP = 'a build runs outside of its cgroup'

export interface BuildCommand {
  readonly order: BuildOrder
  readonly held: HeldDirectory
  readonly cgroups: Cgroups | null
  readonly signal: AbortSignal
  onOutput(text: string): void
}

export function buildFailed(message: string): WaiterError {
  return new WaiterError(message, { code: 'WTR_BUILD_FAILED', status: 422 })
}

export function describeFlood(): WaiterError {
  return buildFailed(`The build printed more than ${BUILD_OUTPUT_BYTES_MAX / BYTES_PER_MIB} MiB. Make it less verbose.`)
}

export function describeTimeout(buildMsMax: number): WaiterError {
  return buildFailed(`The build took more than ${buildMsMax / 1000} s (scheduler-config.process.build-timeout-secs).`)
}

/**
 * Runs a build's command in its directory, as the service's user and within its limits. None of its processes is left
 * when this returns or throws.
 *
 * @throws WaiterError WTR_BUILD_FAILED, or the reason of the signal
 */
export async function runBuildCommand(host: ReleaseHost, build: BuildCommand): Promise<void> {
  const { order, held, signal } = build
  const { claim, identity } = held
  const directory = host.directories.pathOf(held.name)
  const environment = await prepareEnvironment(host, build)
  signal.throwIfAborted()
  const members = new Members(path => (`${path}/`.startsWith(`${directory}/`) ? claim.sandbox : null))
  const cgroup = build.cgroups?.create(basename(claim.path), order.memMb, identity) ?? null
  let tree: ProcessTree = { pid: null, startTicks: null, sandbox: claim.sandbox, cgroup, known: new Set() }
  let child: ChildProcess | undefined
  try {
    if (cgroup !== null) writeFileSync(claim.cgroupFile, cgroup.path)
    const args = ['--norc', '-c', renderWrapper(host.openFiles), host.shell, order.command]
    const { program, ...start } = becomeUser({ program: host.shell, args, environment }, identity)
    const { uid, gid } = start
    const options = { cwd: directory, detached: true, env: start.environment, uid, gid }
    child = spawn(program, start.args, { ...options, stdio: ['pipe', 'pipe', 'ignore'] })
    if (child.pid === undefined) throw (await once(child, 'error'))[0]
    tree = { ...tree, pid: child.pid, startTicks: readStat(child.pid)?.startTicks ?? 0 }
    await supervise(host, build, { child, tree, members })
  } finally {
    await killTree(tree, members, host.log)
    const output = child?.stdout
    if (output && !output.closed) await waitAtMost(host.clock, LAST_OUTPUT_MS_MAX, once(output, 'close'))
    output?.destroy()
    child?.stdin?.destroy()
  }
}

/**
 * Renders the script that runs the command. It waits for a line on stdin, which Waiter sends when the limits are in
 * place. If stdin closes because Waiter has died, it kills its process group.
 */
function renderWrapper(openFiles: number | null): string {
  return `read -r _ || exit 1
( { read -r _; kill -KILL 0; } <&0 >/dev/null & )
${UNVEIL}${openFiles === null ? '' : `ulimit -S -n ${openFiles}`}
exec "$0" -c "$1" </dev/null 2>&1`
}

/** Creates the build's HOME, and returns its variables. They include no secret, and no password of Waiter. */
async function prepareEnvironment(host: ReleaseHost, build: BuildCommand): Promise<Record<string, string>> {
  const { order, signal } = build
  const { claim, identity } = build.held
  // Bash would run the file in BASH_ENV before the limits are in place.
  const { BASH_ENV: _, ...own } = order.env
  const path = own['PATH'] ?? host.starterEnvironment['PATH']
  return {
    ...host.starterEnvironment,
    ...host.readDownloadSettings(),
    CI: 'true',
    PYTHONUNBUFFERED: '1',
    HOME: claim.makeDirectory(basename(claim.sandbox), identity),
    ...own,
    ...(await offerNode(host.directories, { identity, path, signal })),
    LOGNAME: order.user,
    USER: order.user,
    WAITER_MEM_MB: String(order.memMb),
    WAITER_SANDBOX: claim.sandbox,
    WAITER_TOKEN: order.token,
  }
}

interface Started {
  readonly child: ChildProcess
  readonly tree: ProcessTree
  readonly members: Members
}

/** Applies the limits, lets the command begin, and waits until it exits or breaks a limit. */
async function supervise(host: ReleaseHost, build: BuildCommand, { child, tree, members }: Started): Promise<void> {
  const { clock, buildMsMax, log } = host
  const { order, signal } = build
  const { cgroup = null } = tree
  const memory = new MemoryUse(cgroup)
  const limitBytes = order.memMb * BYTES_PER_MIB
  const ended = Promise.withResolvers<void>()
  let isEnded = false
  let failure: unknown
  const end = (why?: unknown): void => {
    if (!isEnded) failure = why
    isEnded = true
    ended.resolve()
  }
  let outputBytes = 0
  child.stdout!.setEncoding('utf8').on('data', (text: string) => {
    outputBytes += Buffer.byteLength(text)
    if (outputBytes <= BUILD_OUTPUT_BYTES_MAX) return build.onOutput(text)
    end(describeFlood())
  })
  child.stdin!.on('error', () => undefined) // The shell has ended, which its exit reports.
  child.once('exit', (code, signalName) => end(code === 0 ? undefined : describeExit(host, build, code, signalName)))
  const onAbort = (): void => end(signal.reason)
  signal.addEventListener('abort', onAbort)
  const cancelTimer = clock.schedule(buildMsMax, () => end(describeTimeout(buildMsMax)))
  let usedBytes: number | null = null
  try {
    // Outside its cgroup, the build is held to its limit by the measurement below.
    if (cgroup !== null) await moveToCgroup(cgroup.path, tree.pid!).catch(err => log.warn({ err }, NO_CGROUP))
    lowerPriority(tree.pid!, cgroup)
    child.stdin!.write('\n')
    while (!isEnded && usedBytes === null) {
      await waitAtMost(clock, MEMORY_CHECK_MS, ended.promise)
      usedBytes = await memory.findOveruse(await members.of(tree), limitBytes, clock.nowMs())
    }
  } finally {
    cancelTimer()
    signal.removeEventListener('abort', onAbort)
  }
  if ((usedBytes ?? memory.findKill(limitBytes)) !== null)
    throw buildFailed(`The build needs more than its limit of ${order.memMb} MiB of memory. Raise build-mem or mem.`)
  if (failure !== undefined) throw failure
}

/** Linux may share the CPU among cgroups, among sessions, or among processes, so all three weights are lowered. */
function lowerPriority(pid: number, cgroup: Cgroup | null): void {
  const attempts = [
    () => setPriority(pid, NICENESS),
    () => writeFileSync(`/proc/${pid}/autogroup`, String(NICENESS)),
    () => cgroup?.version === 2 && writeFileSync(join(cgroup.path, 'cpu.weight'), String(CPU_WEIGHT)),
  ]
  for (const attempt of attempts) {
    try {
      attempt()
    } catch {
      // This kernel lacks the setting, or Waiter itself runs with a lower priority.
    }
  }
}

function describeExit(host: ReleaseHost, { held }: BuildCommand, code: number | null, signal: string | null): Error {
  const sentences = [code === null ? `The build was killed by ${signal}.` : `The build exited with code ${code}.`]
  if (code === EXIT_NOT_FOUND) sentences.push(`A program that it calls is not on the PATH of the host ${host.hostId}.`)
  const barrier = held.identity === null ? null : findBarrier(host.directories.root)
  if (barrier !== null) sentences.push(`Its user may be unable to enter ${barrier}: run chmod o+x on that directory.`)
  return buildFailed(sentences.join(' '))
}
