import type { ServiceId } from '@waiter/base'
import type { Timer } from '@waiter/schedulers'
import type { OutputCollector } from './output/output-collector.ts'
import { removeForgottenDirectories } from './adopt.ts'
import type { Instance, InstanceContext } from './instance.ts'
import { rotateOutput } from './log-files.ts'
import type { ResolvedProcessOptions } from './process-options.ts'
import type { ProcessEntry } from './process-table.ts'
import type { ServiceState } from './service-state.ts'
import { OUTPUT_NAMES } from './spawn/spawn-shell.ts'

/** Memory is checked this many times for each check of the output files' sizes. */
const ROTATION_CHECK_RARITY = 5
/** And forgotten directories are looked for so many times less often. */
const SWEEP_RARITY = 600
/**
 * The share of a core that one kind of round may use. Rounds become rarer with many processes: checking a thousand
 * takes 20 ms, and happens every 20 s.
 */
const ROUND_SHARE_MAX = 0.001
/** Only these rounds detect the exit of an adopted process. */
const GONE_SHARE_MAX = 0.0025
/** The longest interval between two rounds. */
const ROUND_INTERVAL_MS_MAX = 30_000
const MICROSECONDS_PER_MS = 1_000
const BYTES_PER_MIB = 1024 * 1024
/** The longest delay of a Node timer. */
const TIMER_MS_MAX = 2 ** 31 - 1

/** The options of a checks. */
export interface PeriodicCheckOptions {
  readonly context: InstanceContext
  readonly options: ResolvedProcessOptions
  readonly output: OutputCollector | undefined
  services(): ReadonlyMap<ServiceId, ServiceState>
  /** False when the directory has been taken over; the checks then ends by being cancelled. */
  isOwner(): boolean
}

/**
 * Starts the regular rounds: memory of all instances from one scan of `/proc`, sizes of output files, old directories,
 * and, more often, whether adopted processes are still alive.
 */
export function startPeriodicChecks(checks: PeriodicCheckOptions): Timer {
  const { memoryCheckIntervalMs, adoptedPollIntervalMs } = checks.options
  const outputs = new OutputWatch()
  const asOwner = (round: () => Promise<void>) => async (): Promise<void> => {
    if (checks.isOwner()) await round()
  }
  const rounds = [
    repeat(
      checks,
      memoryCheckIntervalMs,
      asOwner(() => checkProcesses(checks, outputs)),
    ),
    repeat(
      checks,
      memoryCheckIntervalMs * ROTATION_CHECK_RARITY,
      asOwner(() => rotateOutputs(checks, outputs)),
    ),
    repeat(
      checks,
      memoryCheckIntervalMs * SWEEP_RARITY,
      asOwner(() => sweep(checks)),
    ),
    repeat(
      checks,
      adoptedPollIntervalMs,
      async () => {
        // Several times a second: without a list of them all.
        for (const { running } of checks.services().values())
          for (const instance of running.values()) instance.checkGone()
      },
      GONE_SHARE_MAX,
    ),
  ]
  return {
    cancel: () => {
      for (const round of rounds) round.cancel()
    },
  }
}

/**
 * Runs `round` again and again, `intervalMs` after the end of the one before, later if it takes long; a failed round is
 * logged.
 */
function repeat(
  checks: PeriodicCheckOptions,
  intervalMs: number,
  round: () => Promise<void>,
  shareMax: number = ROUND_SHARE_MAX,
): Timer {
  const { timers, log } = checks.context
  let isCancelled = false
  let timer: Timer | undefined
  const schedule = (delayMs: number): void => {
    if (isCancelled) return
    timer = timers.setTimer(Math.min(delayMs, TIMER_MS_MAX), () => {
      // Measure CPU time, because a busy machine makes a round slower but not more expensive.
      const before = process.cpuUsage()
      round()
        .catch(cause =>
          log.error({ cause: String(cause) }, 'a periodic instance check failed; retrying at the next interval'),
        )
        .finally(() => schedule(chooseDelayMs(intervalMs, process.cpuUsage(before), shareMax)))
    })
  }
  schedule(intervalMs)
  return {
    cancel: () => {
      isCancelled = true
      timer?.cancel()
    },
  }
}

function chooseDelayMs(intervalMs: number, cost: NodeJS.CpuUsage, shareMax: number): number {
  const tookMs = (cost.user + cost.system) / MICROSECONDS_PER_MS
  return Math.max(intervalMs, Math.min(tookMs / shareMax, ROUND_INTERVAL_MS_MAX))
}

/** Which instances may have written something: one that used no CPU time since the last look has not. */
class OutputWatch {
  readonly #used = new WeakMap<Instance, { now: string; atLook: string }>()

  /** Takes in what the processes of an instance have used. */
  note(instance: Instance, entries: readonly ProcessEntry[]): void {
    let ticks = 0
    for (const entry of entries) ticks += entry.cpuTicks
    const now = `${entries.length} ${ticks}`
    const used = this.#used.get(instance)
    if (used === undefined) this.#used.set(instance, { now, atLook: '' })
    else used.now = now
  }

  /** True when it has worked since this was asked last. */
  hasWorked(instance: Instance): boolean {
    const used = this.#used.get(instance)
    if (used === undefined) return true
    const hasWorked = used.now !== used.atLook
    used.atLook = used.now
    return hasWorked
  }
}

async function checkProcesses(checks: PeriodicCheckOptions, outputs: OutputWatch): Promise<void> {
  const instances = runningInstances(checks)
  if (instances.length === 0) return
  const snapshot = await checks.context.members.scan()
  const members = checks.context.members.sort(
    snapshot,
    instances.map(instance => instance.tree),
  )
  for (const instance of instances) {
    instance.checkAlive(snapshot.get(instance.setup.pid))
    const entries = members.get(instance.tree) ?? []
    outputs.note(instance, entries)
    await checkMemory(checks, instance, entries)
  }
}

async function checkMemory(
  checks: PeriodicCheckOptions,
  instance: Instance,
  entries: readonly ProcessEntry[],
): Promise<void> {
  const limitBytes = instance.setup.definition.effective.mem * BYTES_PER_MIB
  const usedBytes = await instance.memory.findOveruse(entries, limitBytes, checks.context.timers.nowMs())
  if (usedBytes !== null) instance.endForMemory(usedBytes)
}

async function rotateOutputs(checks: PeriodicCheckOptions, outputs: OutputWatch): Promise<void> {
  const { log } = checks.context
  for (const instance of runningInstances(checks)) {
    if (!outputs.hasWorked(instance)) continue
    for (const name of OUTPUT_NAMES) {
      const archiveRest = (): void => checks.output?.beforeTruncation(instance.record.instanceId, name)
      await rotateOutput(instance.setup.sandbox, name, checks.options.outputBytesMax, archiveRest).catch(cause =>
        log.warn({ instanceId: instance.record.instanceId, name, cause: String(cause) }, 'cannot rotate output'),
      )
    }
  }
}

async function sweep(checks: PeriodicCheckOptions): Promise<void> {
  const beforeMs = Date.now() - checks.options.deletedDirectoryKeepMs
  await removeForgottenDirectories(checks.context, checks.services(), beforeMs)
}

function runningInstances(checks: PeriodicCheckOptions): Instance[] {
  return [...checks.services().values()].flatMap(service => [...service.running.values()])
}
