import { existsSync, readFileSync } from 'node:fs'
import type { EngineClient } from '../api/engine-client.ts'

/** The values that stand for "unlimited", because Podman needs numbers. Both are Linux's usual upper bounds. */
const OPEN_FILES_MAX = 1_048_576
const PROCESSES_MAX = 4_194_304
/** AppArmor 4 brings this profile. crun stacks it on a container's own, whose rule for signals then no longer matches. */
const CRUN_PROFILE = '/etc/apparmor.d/crun'

/** The fields of `GET /info` that Waiter reads. */
export interface EngineInfo {
  readonly MemoryLimit?: boolean
  readonly SwapLimit?: boolean
  readonly CPUShares?: boolean
  readonly PidsLimit?: boolean
  readonly CgroupVersion?: string
  readonly CgroupDriver?: string
  readonly OperatingSystem?: string
  readonly DefaultRuntime?: string
  readonly SecurityOptions?: readonly string[] | null
}

/** The abilities of an engine. */
export interface EngineFacts {
  readonly isRootless: boolean
  /** Whether the containers run in a virtual machine, whose bridge this host cannot reach. */
  readonly isInVirtualMachine: boolean
  readonly hasSelinux: boolean
  /** Whether AppArmor may deny the signals between the processes of a container. */
  readonly mayDenySignals: boolean
  readonly limitsMemory: boolean
  readonly limitsSwap: boolean
  readonly limitsPids: boolean
  readonly sharesCpu: boolean
  /** The hard limits of Waiter's own process. Podman fails to start a container if its defaults exceed its own limits. */
  readonly ulimits: { readonly nofile: number; readonly nproc: number }
}

export async function readEngineFacts(client: EngineClient, signal?: AbortSignal): Promise<EngineFacts> {
  const info = await client.json<EngineInfo>({ method: 'GET', path: '/info', signal })
  const isPodman = (await client.version()).kind === 'podman'
  return judgeEngine(info, readFileSync('/proc/self/limits', 'latin1'), {
    isPodman,
    hasCrunProfile: existsSync(CRUN_PROFILE),
  })
}

/** @param limits the text of `/proc/self/limits` */
export function judgeEngine(
  info: EngineInfo,
  limits: string,
  { isPodman = false, hasCrunProfile = false }: { isPodman?: boolean; hasCrunProfile?: boolean } = {},
): EngineFacts {
  const uses = (name: string): boolean => info.SecurityOptions?.some(option => option.includes(`name=${name}`)) === true
  const isRootless = uses('rootless')
  // Podman looks for files of cgroup v1, and so denies that it can limit swap and share the CPU on cgroup v2.
  const understates = isPodman && info.CgroupVersion === '2'
  // Rootless Podman reports what the kernel can do, even if its user may not create cgroups.
  const hasCgroups = !isRootless || (info.CgroupVersion === '2' && info.CgroupDriver === 'systemd')
  const hardLimit = (name: string, max: number): number =>
    Math.min(max, Number(new RegExp(`^Max ${name} +\\S+ +(\\d+)`, 'm').exec(limits)?.[1] ?? max))
  return {
    isRootless,
    isInVirtualMachine: info.OperatingSystem?.includes('Docker Desktop') === true,
    hasSelinux: uses('selinux'),
    mayDenySignals: isPodman && !isRootless && uses('apparmor') && info.DefaultRuntime === 'crun' && hasCrunProfile,
    limitsMemory: hasCgroups && info.MemoryLimit === true,
    limitsSwap: hasCgroups && (info.SwapLimit === true || understates),
    limitsPids: hasCgroups && info.PidsLimit === true,
    // By default, systemd does not give users the CPU controller, and a start that asks for it would fail.
    sharesCpu: !isRootless && (info.CPUShares === true || understates),
    ulimits: { nofile: hardLimit('open files', OPEN_FILES_MAX), nproc: hardLimit('processes', PROCESSES_MAX) },
  }
}

/** @param sharesAccount whether services without an image run under Waiter's own account */
export function listEngineWarnings(
  { isRootless, limitsMemory, mayDenySignals }: EngineFacts,
  sharesAccount: boolean,
): readonly string[] {
  const warnings = []
  if (!limitsMemory)
    warnings.push(
      `the container engine cannot enforce mem, so a container may use all memory; ${isRootless ? 'a rootless engine needs cgroup v2 and systemd' : "enable the kernel's memory cgroup"}`,
    )
  if (sharesAccount && !isRootless)
    warnings.push(
      "services without an image can open the container engine's socket, which gives root; to refuse them, set scheduler-config.containers.allow-commands to false",
    )
  if (mayDenySignals)
    warnings.push(
      'AppArmor may deny signals inside the containers of crun, so that they stop without a graceful shutdown; set runtime = "runc" in containers.conf',
    )
  return warnings
}
