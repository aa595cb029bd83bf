import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { get } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { eventually, type StartedWaiter, startWaiter } from '@waiter/testkit'
import { controlPidOf, untilLed } from '../support/control-nodes.ts'
import { describeService, postToken } from '../support/services.ts'

const TOKEN = 'ledger'
const HEADERS = { 'x-waiter-token': TOKEN }
const SERVER = fileURLToPath(new URL('../applications/ledger/server.js', import.meta.url))
const CLIENTS = 4
/** Each client pauses between two writes, so that the traffic leaves CPU time for starts and elections. */
const PAUSE_MS = 25
const IDLE_MS_MAX = 100_000

/** The steps of a run. Each round has one update and one restart. */
export interface LedgerPlan {
  readonly rounds: number
  /** Leaders are killed during an update, during a restart and between the two, in this order and then again. */
  readonly killedLeaders: number
  /** If true, the clients pause once until the service has scaled to zero. */
  readonly scalesToZero: boolean
  readonly report?: (line: string) => void
}

export interface LedgerResult {
  readonly acknowledged: number
  /** The acknowledged entries that the application does not have at the end. */
  readonly lost: readonly string[]
  readonly failures: readonly string[]
  readonly starts: number
  /** The highest number of processes that ran at the same time, according to the application. */
  readonly mostAtOnce: number
  /** The durations of all writes, in ascending order. */
  readonly durationsMs: readonly number[]
}

/** Four clients that write entries through all routers. */
class Writers {
  readonly acknowledged: string[] = []
  readonly failures: string[] = []
  readonly durationsMs: number[] = []
  last: { readonly release: string; readonly pid: number } | undefined
  readonly #waiter: StartedWaiter
  #running: Promise<unknown> | undefined
  #count = 0

  constructor(waiter: StartedWaiter) {
    this.#waiter = waiter
  }

  start(): void {
    const write = async (): Promise<void> => {
      await delay(PAUSE_MS)
      while (this.#running !== undefined) {
        await this.#write(this.#count++)
        await delay(PAUSE_MS)
      }
    }
    this.#running = Promise.all(Array.from({ length: CLIENTS }, write))
  }

  async stop(): Promise<void> {
    const running = this.#running
    this.#running = undefined
    await running
  }

  /** Waits until a write is answered by an instance for which `isWanted` holds. */
  async until(isWanted: (answer: NonNullable<Writers['last']>) => boolean, what: string): Promise<void> {
    await eventually(() => (this.last !== undefined && isWanted(this.last)) || undefined, what)
  }

  async #write(entry: number): Promise<void> {
    const { ports } = this.#waiter
    const [port, sentMs] = [ports[entry % ports.length] ?? 0, performance.now()]
    const answer = await this.#waiter
      .request({ port, method: 'POST', path: `/entries/${entry}`, headers: HEADERS })
      .catch(error => ({ status: 0, text: String(error) }))
    this.durationsMs.push(performance.now() - sentMs)
    if (answer.status !== 200) this.failures.push(`${answer.status} ${answer.text.slice(0, 300)}`)
    else {
      this.acknowledged.push(String(entry))
      this.last = JSON.parse(answer.text)
    }
  }
}

/** Updates and restarts a `single-instance` application on three nodes while clients write to it. */
export async function runLedger(plan: LedgerPlan): Promise<LedgerResult> {
  const data = mkdtempSync(join(tmpdir(), 'waiter-ledger-'))
  const waiter = await startWaiter({ hasDefaultNodes: true })
  const writers = new Writers(waiter)
  try {
    await runSteps(plan, waiter, writers, data)
    await writers.stop()
    const stored = new Set<string>(JSON.parse((await waiter.request({ path: '/entries', headers: HEADERS })).text))
    return {
      acknowledged: writers.acknowledged.length,
      lost: writers.acknowledged.filter(entry => !stored.has(entry)),
      failures: writers.failures,
      durationsMs: writers.durationsMs.toSorted((a, b) => a - b),
      ...countLives(readFileSync(join(data, 'lives'), 'utf8')),
    }
  } catch (error) {
    throw new Error(`${error}\n${writers.failures.slice(0, 3).join('\n')}\n${waiter.log().slice(-8_000)}`)
  } finally {
    await Promise.all([writers.stop(), waiter.stop()])
    rmSync(data, { recursive: true, force: true })
  }
}

async function runSteps(plan: LedgerPlan, waiter: StartedWaiter, writers: Writers, data: string): Promise<void> {
  const { rounds, killedLeaders, report = () => undefined } = plan
  const write = (release: string, cmd = `exec '${process.execPath}' '${SERVER}'`) => {
    // A token keeps one instance for its fallback period after each write, so that period is 0 here.
    const keys = {
      'single-instance': true,
      'fallback-period-secs': 0,
      'stream-close-secs': 1,
      'concurrency-level': 100,
    }
    const body = describeService(cmd, { ...keys, version: release, env: { DATA: data, RELEASE: release } })
    return postToken(waiter, TOKEN, body)
  }
  let killed = 0
  const killLeader = async (round: number, moment: number): Promise<boolean> => {
    if (killed >= killedLeaders || killed % 3 !== moment || round <= (killed * rounds) / killedLeaders) return false
    const { leaderId, term } = await untilLed(waiter)
    process.kill(controlPidOf(waiter, leaderId), 'SIGKILL')
    killed += 1
    await untilLed(waiter, term)
    report(`killed the leader ${leaderId}`)
    return true
  }
  await write('0')
  writers.start()
  await writers.until(({ release }) => release === '0', 'the first version to serve')
  for (let round = 1; round <= rounds; round++) {
    if (round % 5 === 1) await openStream(waiter)
    await write(String(round))
    await killLeader(round, 0)
    await writers.until(({ release }) => release === String(round), `version ${round} to serve`)
    const before = writers.last?.pid
    await restart(waiter)
    // A restart that a leader has not begun ends with that leader, so the command is repeated.
    if (await killLeader(round, 1)) await restartIfRunning(waiter, before)
    await writers.until(({ pid }) => pid !== before, `restart ${round} to end`)
    await killLeader(round, 2)
    report(`round ${round}: ${writers.acknowledged.length} writes, ${writers.failures.length} failed`)
    if (plan.scalesToZero && round === Math.ceil(rounds / 2)) await scaleToZero(waiter, writers, report)
  }
  const good = writers.last?.pid
  await write('broken', 'exit 1')
  await writers.until(({ pid, release }) => pid !== good && release === String(rounds), 'the good version to return')
  report('a broken version was withdrawn')
}

async function restart(waiter: StartedWaiter): Promise<void> {
  await eventually(async () => {
    const { status, text } = await waiter.request({ method: 'POST', path: `/token-restart?token=${TOKEN}` })
    if (status !== 200 || JSON.parse(text)['instance-ids'].length === 0) throw new Error(`${status} ${text}`)
    return true
  }, 'the restart to be accepted')
}

async function restartIfRunning(waiter: StartedWaiter, pid: number | undefined): Promise<void> {
  if (waiter.instanceProcesses().some(one => one.pid === pid)) await restart(waiter)
}

async function scaleToZero(waiter: StartedWaiter, writers: Writers, report: (line: string) => void): Promise<void> {
  await writers.stop()
  const before = writers.last?.pid
  const isAtZero = (): true | undefined => waiter.instanceProcesses().length === 0 || undefined
  await eventually(isAtZero, 'the service to scale to zero', { timeoutMs: IDLE_MS_MAX })
  report('scaled to zero')
  writers.start()
  await writers.until(({ pid }) => pid !== before, 'the service to start from zero')
}

/** Opens an event stream that never ends by itself, as a browser tab does. */
function openStream({ port }: StartedWaiter): Promise<void> {
  return new Promise((resolve, reject) => {
    get({ host: '127.0.0.1', port, path: '/events', headers: HEADERS, agent: false }, response => {
      response.on('error', () => undefined).resume()
      resolve()
    }).on('error', reject)
  })
}

function countLives(log: string): Pick<LedgerResult, 'starts' | 'mostAtOnce'> {
  let [starts, alive, mostAtOnce] = [0, 0, 0]
  for (const line of log.trim().split('\n')) {
    const isStart = line.startsWith('start')
    starts += Number(isStart)
    alive += isStart ? 1 : -1
    mostAtOnce = Math.max(mostAtOnce, alive)
  }
  return { starts, mostAtOnce }
}
