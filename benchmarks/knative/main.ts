/** `npm run bench -- knative`: Waiter beside Knative Serving on one real cluster. README.md has the method. */
import { randomBytes } from 'node:crypto'
import { within } from '../../packages/testkit/src/index.ts'
import { KubernetesClient } from '../../packages/testkit/src/kubernetes/index.ts'
import { type Bench, type Contestant, type PrepareRow, withServices } from './bench.ts'
import { measureIdle, preparePath } from './costs.ts'
import { expectSeconds, SETUP_SECONDS } from './durations.ts'
import { connectKnative } from './knative-system.ts'
import { type Options, readOptions } from './options.ts'
import { prepareOverload } from './overload.ts'
import { Pods } from './pods.ts'
import { containersOf } from './processes.ts'
import { measureRows, type Result, type RowPlan } from './rows.ts'
import { prepareStep, prepareTrace } from './scaling.ts'
import { prepareCold, prepareMany, prepareStandby } from './starts.ts'
import type { Service, System } from './system.ts'
import { time } from './traffic.ts'
import { connectWaiter } from './waiter-system.ts'

const CREATIONS_AT_ONCE = 8
/** With this many pods at once, both nodes of a small cluster pull the images. */
const WARM_UP_SERVICES = 4
/** A row may take this multiple of its expected time, and `CHORE_MS_MAX` more. */
const ROW_TIME_FACTOR = 1.5
/** The limit for work that is no measurement, such as removing services. */
const CHORE_MS_MAX = 120_000

/** The names of all services and pods of this run begin with this. */
const runId = `bench${randomBytes(3).toString('hex')}`
const created: Service[] = []
const results: Record<string, Result> = {}
const stop = new AbortController()
let serial = 0

const options = await readOptions().catch(error => {
  console.error(error.message)
  process.exit(2)
})
await run().catch(error => {
  console.error(error)
  process.exitCode = 1
})
if (options.isJson) console.log(toJson({ rounds: options.rounds, results }))
// After a failure or a signal, requests and waits may still be running.
process.exit()

async function run(): Promise<void> {
  const { activator, image, knativeNamespace: namespace } = options
  using client = new KubernetesClient(options.kubeconfig)
  const pods = new Pods(client)
  await using knative = await connectKnative(client, { activator, namespace, servicesNamespace: runId, image })
  const waiter = connectWaiter(options.waiter, options.waiterKey, options.waiterNamespace, image)
  const interrupted = new Promise((_, reject) => {
    for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => reject(`${signal} has ended the run.`))
  })
  try {
    await Promise.race([measureAll({ pods, waiter, knative }), interrupted])
  } finally {
    stop.abort()
    await Promise.all(created.map(service => tolerate('the removal of a service', service.remove())))
  }
}

interface Cluster {
  readonly pods: Pods
  readonly waiter: System
  readonly knative: System
}

async function measureAll(cluster: Cluster): Promise<void> {
  const { pods, waiter, knative } = cluster
  const names = options.rows.filter(name => name !== 'idle')
  const seconds = options.rows.reduce(
    (sum, name) => sum + expectSeconds(name, options),
    names.length > 0 ? SETUP_SECONDS : 0,
  )
  announce(`the run takes about ${Math.ceil(seconds / 60)} min`)
  for (const { namespace } of [waiter, knative])
    await pods.until(`a pod in ${namespace}`, () => pods.runningIn(namespace).length > 0, 30_000)
  if (options.rows.includes('idle')) await measureRows([planRow(cluster, 'idle')], async () => undefined, report)
  if (names.length === 0) return
  announce('warming up, and creating services')
  await tolerate('the warm-up', warmUp(createBench(cluster, stop.signal, [])))
  const settle = async (): Promise<void> => {
    announce('waiting until all services are at zero')
    await tolerate('all services to be at zero', awaitZero(pods, created), 2 * CHORE_MS_MAX)
  }
  await measureRows(
    names.map(name => planRow(cluster, name)),
    settle,
    report,
  )
}

async function warmUp(bench: Bench): Promise<void> {
  const services = (await withServices(bench, bench.defaults, WARM_UP_SERVICES)).flatMap(({ services }) => services)
  try {
    await Promise.all(services.map(service => time(service)))
  } finally {
    await bench.remove(services)
  }
}

function planRow(cluster: Cluster, name: Options['rows'][number]): RowPlan {
  const { pods, waiter, knative } = cluster
  const own: Service[] = []
  const seconds = expectSeconds(name, options)
  const isReady = ({ namespace }: System): boolean =>
    containersOf(pods.runningIn(namespace)).every(({ ready }) => ready)
  return {
    name,
    limitMs: Math.round(ROW_TIME_FACTOR * seconds * 1_000 + CHORE_MS_MAX),
    async prepare(signal) {
      const measure = await prepareOf(name)(createBench(cluster, AbortSignal.any([signal, stop.signal]), own))
      return async () => {
        announce(`measuring ${name}, for about ${(seconds / 60).toFixed(1)} min`)
        // An earlier row may have overloaded a system.
        await tolerate(
          'the pods of both systems to be ready',
          pods.until('ready pods', () => [waiter, knative].every(isReady)),
          CHORE_MS_MAX / 2,
        )
        await awaitZero(pods, own)
        return measure()
      }
    },
    cleanUp: () => removeServices(pods, own),
  }
}

function awaitZero(pods: Pods, services: readonly Service[]): Promise<unknown> {
  return Promise.all(services.map(({ prefix }) => pods.clear(prefix)))
}

function removeServices(pods: Pods, services: readonly Service[]): Promise<void> {
  const removals = services.map(service => service.remove().then(() => pods.clear(service.prefix)))
  return tolerate('the removal of services', Promise.all(removals))
}

/** Waits for work that no figure depends on. If it fails or takes too long, the run goes on. */
async function tolerate(what: string, work: Promise<unknown>, timeoutMs = CHORE_MS_MAX): Promise<void> {
  await within(work, what, { timeoutMs }).catch(error => announce(`going on after an error: ${error.message}`))
}

function prepareOf(name: Options['rows'][number]): PrepareRow {
  if (name === 'idle') return async bench => () => measureIdle(bench)
  if (name === 'trace') return prepareTrace(options.workload!)
  if (name === 'overload') return prepareOverload(options.address!)
  const { services, rate } = options
  return {
    cold: prepareCold,
    standby: prepareStandby,
    many: prepareMany(services),
    path: preparePath(rate),
    step: prepareStep,
  }[name]
}

/** @param own receives the services that are created */
function createBench({ pods, waiter, knative }: Cluster, signal: AbortSignal, own: Service[]): Bench {
  const { rounds, seconds, limit, maxPods } = options
  const plain = (system: System): Contestant => ({ label: system.label, system, settings: {} })
  const limited = (system: System): Contestant => ({
    label: `${system.label}, limit ${limit}`,
    system,
    settings: { limit, maxPods },
  })
  return {
    ...{ pods, rounds, seconds, signal },
    defaults: [plain(waiter), plain(knative)],
    limited: limit === 0 ? [] : [waiter, knative].map(limited),
    async create({ system, settings }, count) {
      const services: Service[] = []
      const names = Array.from({ length: count }, () => `${runId}${system.label}${serial++}`).values()
      const work = async (): Promise<void> => {
        for (const name of names) {
          signal.throwIfAborted()
          const service = await system.create(name, settings)
          services.push(service)
          own.push(service)
          created.push(service)
        }
      }
      await Promise.all(Array.from({ length: CREATIONS_AT_ONCE }, work))
      return services
    },
    remove: services => removeServices(pods, services),
  }
}

function announce(step: string): void {
  console.error(`${(process.uptime() / 60).toFixed(1)} min: ${step}`)
}

function report(name: string, row: Result): void {
  results[name] = row
  if ('error' in row) process.exitCode = 1
  if (options.isJson) console.log(toJson({ [name]: row }))
  else if ('error' in row) console.log(`\n${name} has failed: ${row.error}`)
  else {
    console.log(`\n${name}`)
    console.table(JSON.parse(toJson(row)))
  }
}

function toJson(data: unknown): string {
  return JSON.stringify(data, (_, value) => (typeof value === 'number' ? Number(value.toFixed(2)) : value))
}
