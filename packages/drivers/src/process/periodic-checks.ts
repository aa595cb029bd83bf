import { alignPause, type CancelTimer, MIB, type ServiceId } from '@waiter/base'
import { removeForgottenDirectories } from './adopt.ts'
import { HeavyUsers } from './cpu/heavy-users.ts'
import type { Instance, InstanceContext } from './instance.ts'
import type { OutputCollector } from './output/output-collector.ts'
import type { ResolvedProcessOptions } from './process-options.ts'
import type { ProcessEntry } from './process-table.ts'
import { ProcessWorkload } from './process-workload.ts'
import { rotateOutput } from './rotate-output.ts'
import type { ServiceState } from './service-state.ts'
import { OUTPUT_NAMES } from './spawn/spawn-shell.ts'

/** Output file sizes are checked once per this many memory checks. */
const ROTATION_CHECK_RARITY = 5
/** While no process needs polling, the poll for exits runs once per this many memory checks, which find exits too. */
const RESTING_POLL_RARITY = 5
/** The interval for checking whether adopted processes have exited. */
const ADOPTED_POLL_MS = 200
/** Unused directories are removed once per this many memory checks. */
const SWEEP_RARITY = 600
/**
 * The share of a CPU core that each periodic check may use. With many processes the interval grows: checking a thousand
 * takes 20 ms, so it runs every 20 s.
 */
const ROUND_SHARE_MAX = 0.001
/**
 * The fraction of a CPU core that may be spent polling for the exit of processes that an earlier Waiter started. It is
 * higher than for the other periodic checks, because these processes send no exit event.
 */
const GONE_SHARE_MAX = 0.0025
/** While several users run something, their CPU weights are set this often for each memory check, with this share of a core. */
const WEIGHING = { perCheck: 4, shareMax: 0.005 }
/** The upper limit on the interval of a periodic instance check, however expensive the check is. */
const ROUND_INTERVAL_MS_MAX = 30_000
/** If somebody deletes the rules that close the ports of instances, they return after this time. */
const FILTER_RENEWAL_MS = 10_000
const MICROSECONDS_PER_MS = 1_000

export interface PeriodicCheckOptions {
  readonly context: InstanceContext
  readonly options: ResolvedProcessOptions
  readonly output: OutputCollector | undefined
  readonly running: ReadonlySet<Instance>
  services(): ReadonlyMap<ServiceId, ServiceState>
  /** Returns false once another scheduler has taken the directory over. The checks are then cancelled. */
  isOwner(): boolean
}

/** Work that is repeated. */
interface Round {
  intervalMs(): number
  run(): Promise<void>
  /** Default: `ROUND_SHARE_MAX`. */
  readonly shareMax?: number
}

/**
 * Starts the periodic checks of memory use (one scan of `/proc` for all instances), output file sizes and old
 * directories. A more frequent check detects the exit of adopted processes.
 */
export function startPeriodicChecks(checks: PeriodicCheckOptions): CancelTimer {
  const { memoryCheckIntervalMs: checkMs } = checks.options
  const { portFilter } = checks.context
  const outputs = new OutputWatch()
  const asOwner = (run: () => Promise<void>) => async (): Promise<void> => {
    if (checks.isOwner()) await run()
  }
  const rounds: (Round | null)[] = [
    {
      intervalMs: () => checkMs,
      // `isOwner` reads a file. Without services, the rarer rounds suffice to notice another owner.
      run: async () => {
        if (checks.services().size > 0 && checks.isOwner()) await checkProcesses(checks, outputs)
      },
    },
    { intervalMs: () => checkMs * ROTATION_CHECK_RARITY, run: asOwner(() => rotateOutputs(checks, outputs)) },
    { intervalMs: () => checkMs * SWEEP_RARITY, run: asOwner(() => sweep(checks)) },
    {
      intervalMs: () => (polledWorkloads(checks).next().done ? checkMs * RESTING_POLL_RARITY : ADOPTED_POLL_MS),
      run: async () => {
        for (const workload of polledWorkloads(checks)) workload.checkGone()
      },
      shareMax: GONE_SHARE_MAX,
    },
    weighUsers(checks),
    portFilter && { intervalMs: () => FILTER_RENEWAL_MS, run: () => portFilter.renew() },
  ]
  const cancels = rounds.filter(round => round !== null).map(round => repeat(checks.context, round))
  return () => {
    for (const cancel of cancels) cancel()
  }
}

function weighUsers(checks: PeriodicCheckOptions): Round | null {
  const { context, options } = checks
  const cgroups = context.cgroups?.services
  if (cgroups == null) return null
  const heavy = new HeavyUsers(options.hostCpu)
  let users = 0
  const intervalMs = (): number => options.memoryCheckIntervalMs / (users > 1 ? WEIGHING.perCheck : 1)
  const run = async (): Promise<void> => {
    if (!checks.isOwner()) return
    const usedMs = cgroups.readUsedMs()
    users = usedMs.size
    cgroups.putLast(heavy.find(usedMs, context.clock.nowMs()))
  }
  return { intervalMs, run, shareMax: WEIGHING.shareMax }
}

/** Runs a round repeatedly, with a pause of `intervalMs`, or longer if rounds are expensive. Failures are logged. */
function repeat({ clock, log }: InstanceContext, { intervalMs, run, shareMax = ROUND_SHARE_MAX }: Round): CancelTimer {
  let isCancelled = false
  let cancelTimer: CancelTimer | undefined
  const schedule = (delayMs: number): void => {
    if (isCancelled) return
    cancelTimer = clock.schedule(alignPause(clock, delayMs), () => {
      // Measure CPU time, because a busy machine makes a round slower but not more expensive.
      const before = process.cpuUsage()
      run()
        .catch(cause =>
          log.error({ cause: String(cause) }, 'a periodic instance check failed; retrying at the next interval'),
        )
        .finally(() => schedule(chooseDelayMs(intervalMs(), process.cpuUsage(before), shareMax)))
    })
  }
  schedule(intervalMs())
  return () => {
    isCancelled = true
    cancelTimer?.()
  }
}

function chooseDelayMs(intervalMs: number, cost: NodeJS.CpuUsage, shareMax: number): number {
  const tookMs = (cost.user + cost.system) / MICROSECONDS_PER_MS
  return Math.max(intervalMs, Math.min(tookMs / shareMax, ROUND_INTERVAL_MS_MAX))
}

/**
 * Tracks which instances may have written output. An instance that has used no CPU time since the last check is
 * skipped.
 */
class OutputWatch {
  readonly #used = new WeakMap<Instance, { now: string; atLook: string }>()

  /** Records the CPU time of an instance's processes. */
  note(instance: Instance, entries: readonly ProcessEntry[]): void {
    let ticks = 0
    for (const entry of entries) ticks += entry.cpuTicks
    const now = `${entries.length} ${ticks}`
    const used = this.#used.get(instance)
    if (used === undefined) this.#used.set(instance, { now, atLook: '' })
    else used.now = now
  }

  /** Whether the instance has used CPU time since the last call. */
  hasWorked(instance: Instance): boolean {
    const used = this.#used.get(instance)
    if (used === undefined) return true
    const hasWorked = used.now !== used.atLook
    used.atLook = used.now
    return hasWorked
  }
}

async function checkProcesses(checks: PeriodicCheckOptions, outputs: OutputWatch): Promise<void> {
  const { members, clock } = checks.context
  const all = [...checks.running].flatMap(instance =>
    instance.workload instanceof ProcessWorkload ? [{ instance, processes: instance.workload }] : [],
  )
  if (all.length === 0) return
  const snapshot = await members.scan()
  const trees = all.map(({ processes }) => processes.tree)
  const entriesByTree = members.sort(snapshot, trees)
  for (const { instance, processes } of all) {
    processes.checkAlive(snapshot.get(processes.stored.pid))
    const entries = entriesByTree.get(processes.tree) ?? []
    outputs.note(instance, entries)
    const limitBytes = instance.setup.definition.effective.mem * MIB
    const usedBytes = await processes.memory.findOveruse(async () => entries, limitBytes, clock.nowMs())
    if (usedBytes !== null) instance.endForMemory(usedBytes)
    else await watchGrowth(instance, entries)
  }
}

/** Measures an instance exactly if it may be near its limit. The readings of `HostUsage` are too rare for a fast leak. */
async function watchGrowth(instance: Instance, entries: readonly ProcessEntry[]): Promise<void> {
  let residentBytes = 0
  for (const entry of entries) residentBytes += entry.rssBytes
  if (!instance.memoryGrowth.needsReading(residentBytes, instance.healthyMs)) return
  const reading = await instance.workload.readUsage()
  if (reading !== null) instance.noteMemory(reading.memBytes)
}

async function rotateOutputs(checks: PeriodicCheckOptions, outputs: OutputWatch): Promise<void> {
  const { log } = checks.context
  for (const instance of [...checks.running]) {
    if (!outputs.hasWorked(instance)) continue
    for (const name of OUTPUT_NAMES) {
      const reader = checks.output?.readerOf(instance.record.instanceId, name)
      await rotateOutput(instance.setup.sandbox, name, checks.options.outputBytesMax, reader).catch(cause =>
        log.warn(
          { instanceId: instance.record.instanceId, name, cause: String(cause) },
          'cannot rotate the output file of an instance',
        ),
      )
    }
  }
}

async function sweep(checks: PeriodicCheckOptions): Promise<void> {
  const beforeMs = Date.now() - checks.options.deletedDirectoryKeepMs
  await removeForgottenDirectories(checks.context, checks.services(), beforeMs)
}

/** The poll runs several times a second, so this function builds no list of all instances. */
function* polledWorkloads(checks: PeriodicCheckOptions): Generator<ProcessWorkload> {
  for (const { workload } of checks.running)
    if (workload instanceof ProcessWorkload && workload.needsPolling) yield workload
}
