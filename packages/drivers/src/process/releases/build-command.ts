import { writeFileSync } from 'node:fs'
import { setPriority } from 'node:os'
import { basename, join } from 'node:path'
import { WaiterError } from '@waiter/base'
import type { BuildOrder } from '@waiter/services'
import type { Cgroup } from '../cgroup.ts'
import type { Cgroups } from '../cgroups.ts'
import { runToEnd } from '../run-to-end.ts'
import { findBarrier } from '../sandboxes.ts'
import type { HeldDirectory } from './release-directories.ts'
import { offerNode } from './release-environment.ts'
import type { ReleaseHost } from './release-host.ts'

const BYTES_PER_MIB = 1024 * 1024
/** A build that prints more than this is stopped. */
export const BUILD_OUTPUT_BYTES_MAX: number = 16 * BYTES_PER_MIB
/** Both values give a build about a tenth of the CPU time of an instance that competes with it. */
const NICENESS = 10
const CPU_WEIGHT = 10
const EXIT_NOT_FOUND = 127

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
  const cgroup = build.cgroups?.create(basename(claim.path), order.memMb, identity) ?? null
  if (cgroup !== null) writeFileSync(claim.cgroupFile, cgroup.path)
  const limits = new AbortController()
  const cancelTimer = host.clock.schedule(host.buildMsMax, () => limits.abort(describeTimeout(host.buildMsMax)))
  const stop = AbortSignal.any([signal, limits.signal])
  let outputBytes = 0
  const onText = (text: string): void => {
    outputBytes += Buffer.byteLength(text)
    if (outputBytes <= BUILD_OUTPUT_BYTES_MAX) build.onOutput(text)
    else limits.abort(describeFlood())
  }
  const { command, memMb } = order
  const outcome = await runToEnd(host, {
    command,
    memMb,
    directory,
    environment,
    identity,
    cgroup,
    sandbox: claim.sandbox,
    ownsDirectory: true,
    graceMs: 0,
    signal: stop,
    onSpawn: ({ pid, stdout }) => {
      lowerPriority(pid, cgroup)
      stdout.setEncoding('utf8').on('data', onText)
    },
  }).finally(cancelTimer)
  if (outcome.kind === 'memory-limit')
    throw buildFailed(`The build needs more than its limit of ${memMb} MiB of memory. Raise build-mem or mem.`)
  if (outcome.kind === 'aborted') throw stop.reason
  if (outcome.code !== 0) throw describeExit(host, build, outcome.code, outcome.signal)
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
