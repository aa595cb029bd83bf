import { mkdtempSync } from 'node:fs'
import { join } from 'node:path'
import { generate } from '../proxy/generator.ts'
import { callgrindWrapper, readDump, tellCallgrind } from './callgrind.ts'
import { countBytes, heapProbeFlag, sampleAllocations } from './heap.ts'
import { CONNECTIONS, Lockstep, type Protocols } from './lockstep.ts'
import { canCount, countEvents, INSTRUCTIONS, SYSTEM_CALLS, sampleCpu } from './perf.ts'
import { COMPILER, type Cost } from './places.ts'
import type { Launch, Subject } from './subjects.ts'

/** V8 has optimized the path of a request after this many waves. */
const WARM_UP_WAVES = 200
/** nginx only has to open its connections to the backend. */
const SETTLING_WAVES = 5
const WINDOWS = 3
const WINDOW_WAVES = 50
const WINDOW_REQUESTS = WINDOW_WAVES * CONNECTIONS
const SAMPLING_SECONDS = 5
/** With these flags, a function changes its tier after a number of calls, and not when another thread gets the CPU. */
const REPEATABLE_FLAGS = [
  '--no-concurrent-recompilation',
  '--no-concurrent-osr',
  '--no-concurrent-sparkplug',
  '--no-memory-reducer',
  '--random-seed=1',
  // With V8's own thresholds, a router still optimizes after 50,000 requests, which would take valgrind too long.
  '--invocation-count-for-maglev=50',
  '--invocation-count-for-turbofan=150',
  '--minimum-invocations-after-ic-update=50',
]

/** The figures of one proxy. Each list of numbers has one figure per request for each window. */
export interface Counts {
  instructions: number[]
  bytes: number[]
  systemCalls: number[]
  /** The amounts are per request. */
  instructionCosts: Cost[]
  /** The amounts are per request. */
  allocationCosts: Cost[]
  /** The amounts are samples. */
  cpuCosts: Cost[]
}

/** The surroundings of a count. */
export interface CountOptions {
  readonly directory: string
  /** Holds the function that stops the running proxy. */
  readonly cleanUp: { stop?: () => Promise<void> }
  readonly protocols: Protocols
  /** True if the requests come one at a time, and not in batches. */
  readonly isSingle: boolean
  readonly usesValgrind: boolean
  readonly hasShares: boolean
}

interface Running {
  readonly directory: string
  readonly pid: number
  readonly port: number
  readonly runWaves: (waves: number) => Promise<unknown>
}

/** Starts the proxy once at full speed and, if wanted, once under valgrind. */
export async function count(subject: Subject, options: CountOptions): Promise<Counts> {
  const counts: Counts = {
    instructions: [],
    bytes: [],
    systemCalls: [],
    instructionCosts: [],
    allocationCosts: [],
    cpuCosts: [],
  }
  await withProxy(
    subject,
    options,
    directory => ({ wrapper: [], flags: [heapProbeFlag(directory)] }),
    async running => {
      await countAtFullSpeed(subject, running, counts)
      if (options.hasShares && subject.isNode) await sampleShares(running, options.protocols, counts)
    },
  )
  if (options.usesValgrind)
    await withProxy(
      subject,
      options,
      directory => ({ wrapper: callgrindWrapper(directory), flags: [] }),
      running => countUnderValgrind(running, counts),
    )
  return counts
}

async function countAtFullSpeed({ isNode }: Subject, running: Running, counts: Counts): Promise<void> {
  const events = [INSTRUCTIONS, SYSTEM_CALLS].filter(canCount)
  const runWindow = () => running.runWaves(WINDOW_WAVES)
  for (let window = 0; window < WINDOWS; window++) {
    if (isNode) counts.bytes.push((await countBytes(running.directory, runWindow)) / WINDOW_REQUESTS)
    for (const [event, total] of await countEvents(running, events, runWindow))
      (event === SYSTEM_CALLS ? counts.systemCalls : counts.instructions).push(total / WINDOW_REQUESTS)
  }
}

async function sampleShares(running: Running, protocols: Protocols, counts: Counts): Promise<void> {
  const allocations = await sampleAllocations(running.directory, () => running.runWaves(WINDOW_WAVES))
  counts.allocationCosts = divide(allocations, WINDOW_REQUESTS)
  // wrk speaks only HTTP/1.1.
  if (protocols !== 'h1-h1' || !canCount('page-faults')) return
  const load = { name: 'GET 100 B', path: '/', connections: CONNECTIONS }
  const samples = await sampleCpu(running, () => generate(running.port, load, SAMPLING_SECONDS))
  counts.cpuCosts = samples.filter(({ part }) => part !== COMPILER)
}

async function countUnderValgrind({ directory, pid, runWaves }: Running, counts: Counts): Promise<void> {
  await tellCallgrind(directory, pid, 'instrumentation on')
  await runWaves(SETTLING_WAVES)
  await tellCallgrind(directory, pid, 'zero')
  for (let window = 0; window < WINDOWS; window++) {
    await runWaves(WINDOW_WAVES)
    await tellCallgrind(directory, pid, 'dump')
  }
  const windows = Array.from({ length: WINDOWS }, (_, window) =>
    readDump(directory, pid, window + 1).filter(({ part }) => part !== COMPILER),
  )
  counts.instructions = windows.map(costs => costs.reduce((sum, { amount }) => sum + amount, 0) / WINDOW_REQUESTS)
  counts.instructionCosts = divide(windows.flat(), WINDOWS * WINDOW_REQUESTS)
}

async function withProxy(
  subject: Subject,
  { directory: parent, cleanUp, protocols, isSingle }: CountOptions,
  launchIn: (directory: string) => Pick<Launch, 'wrapper' | 'flags'>,
  work: (running: Running) => Promise<void>,
): Promise<void> {
  const directory = mkdtempSync(join(parent, 'run-'))
  const lockstep = new Lockstep(protocols)
  const { wrapper, flags } = launchIn(directory)
  const codeMap = [
    '--perf-basic-prof',
    `--perf-basic-prof-path=${directory}`,
    '--no-logfile-per-isolate',
    '--logfile=/dev/null',
  ]
  try {
    const { port, pids, stop } = await subject.start({
      directory,
      lockstep,
      wrapper,
      flags: [...REPEATABLE_FLAGS, ...codeMap, ...flags],
    })
    // A router under valgrind may miss its grace period, which takes nothing from the figures.
    cleanUp.stop = () => stop().catch(error => void process.stderr.write(`${error}\n`))
    const runWaves = (waves: number) => (isSingle ? lockstep.runSingly(waves) : lockstep.run(pids[0]!, waves))
    await lockstep.connect(port)
    await runWaves(subject.isNode ? WARM_UP_WAVES : SETTLING_WAVES)
    await work({ directory, pid: pids[0]!, port, runWaves })
  } finally {
    lockstep.close()
    await cleanUp.stop?.()
    delete cleanUp.stop
  }
}

function divide(costs: readonly Cost[], requests: number): Cost[] {
  return costs.map(cost => ({ ...cost, amount: cost.amount / requests }))
}
