import { type ChildProcess, spawn } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { FLUSH_CACHE } from '../backend-command.ts'
import { request, type TestRequest, type TestResponse } from '../request.ts'
import { eventually, within } from '../wait.ts'
import { type ClaimedPorts, claimPorts } from './claim-ports.ts'
import { type Guard, startGuard } from './guard.ts'
import { guestEnvironment } from './guests.ts'
import { outlastElection } from './outlast-election.ts'
import { type ListedProcess, listProcesses } from './processes.ts'
import { removeCgroups } from './remove-cgroups.ts'

/** How a Waiter is started. */
export interface StartWaiterOptions {
  /**
   * Extra arguments after `--json --port 0 --data-dir … --config …`. `--nodes 1` applies unless they set another
   * number.
   */
  readonly args?: readonly string[]
  /** Starts the default number of nodes. Most tests need only one, which starts faster. */
  readonly hasDefaultNodes?: boolean
  /**
   * The configuration as an object (JSON is YAML). A separate port range for instances is added. Each node gets one
   * worker unless the configuration sets a number, so that results do not depend on the machine.
   */
  readonly config?: Readonly<Record<string, unknown>>
  /** An existing data directory to restart on. By default, a temporary one is created and removed with the Waiter. */
  readonly dataDirectory?: string
  /** If true, starts Waiter with `npm start --` instead of `node scripts/start.mjs`. */
  readonly viaNpm?: boolean
  /** Environment variables to add to those of the test process. */
  readonly environment?: Readonly<Record<string, string>>
  /** The directory of another release to run. The default is this checkout. */
  readonly programs?: string
  /** A command that replaces itself with Waiter, such as `nsenter --net=FILE`. */
  readonly wrapper?: readonly string[]
}

/** The line that `--json` prints. */
export interface ReadyLine {
  readonly ready: true
  readonly routers: readonly string[]
  readonly pid: number
  readonly nodes: readonly {
    readonly id: string
    readonly pid: number
    readonly roles: readonly string[]
    readonly http: string
    /** The HTTPS URL. Present only if TLS is configured. */
    readonly https?: string
    /** The URL of the public port. Present only if `public-port` is configured. */
    readonly public?: string
    readonly grpc: string
  }[]
}

/** A Waiter that runs in separate processes, as it does for users. */
export interface StartedWaiter extends AsyncDisposable {
  readonly ready: ReadyLine
  /** The URL of the first router. */
  readonly url: string
  readonly port: number
  /** The port of each router. */
  readonly ports: readonly number[]
  /** The pid of the launcher, which is the process that starts and supervises Waiter's other processes. */
  readonly pid: number
  readonly nodes: ReadyLine['nodes']
  readonly dataDirectory: string
  /** Everything printed so far. */
  stdout(): string
  /** The last 4 MiB of stderr, which is where the logs go. */
  log(): string
  /** Waiter's own processes of one role, in all nodes. */
  processes(role: 'control' | 'router'): readonly ListedProcess[]
  /** The processes of this data directory's instances, including their children. */
  instanceProcesses(): readonly ListedProcess[]
  /**
   * Sends a request to the first router, or to the one at `port`. It times out after 60 s. A call of the API that is
   * refused for lack of a leader is repeated where that is safe, unless it has `isSentOnce`.
   */
  request(
    wanted: Omit<TestRequest, 'port'> & { readonly port?: number; readonly isSentOnce?: boolean },
  ): Promise<TestResponse>
  /** Sends `GET path` to Waiter's API and parses the JSON response. Throws unless the status is 200. */
  // biome-ignore lint/suspicious/noExplicitAny: tests read answers of many shapes; a wrong guess fails the test.
  api(path: string, port?: number): Promise<any>
  /** Simulates Ctrl-C by signalling the whole process group. Resolves with the exit code or signal. */
  interrupt(signal?: NodeJS.Signals): Promise<number | string>
  /** Waits for an expected exit, and resolves with the exit code or signal. */
  ended(): Promise<number | string>
  /** Kills all of Waiter's processes at once. Instances keep running, and the data directory is kept for a restart. */
  kill9(): Promise<void>
  /**
   * Stops Waiter (with Ctrl-C, unless it has exited) and all instances, and removes a temporary data directory.
   *
   * @throws {Error} with the log, if Waiter did not exit cleanly, left a process running, or logged a bug
   */
  stop(): Promise<void>
}

const ROOT = fileURLToPath(new URL('../../../../', import.meta.url))

/** The startup timeout. A start normally takes a second, but can take much longer on a busy machine. */
const START_MS_MAX = 90_000
/**
 * The shutdown timeout covers the configured 5 s grace period, the launcher's margin and the delays of a busy machine.
 */
const STOP_MS_MAX = 40_000
const REQUEST_MS_MAX = 60_000
const LOG_CHARS_MAX = 4 * 1024 * 1024
const ACCOUNT_SETTINGS = {
  // Tests poll over new connections, and finding the account of each would read the table of all the machine's sockets.
  WAITER_AUTHENTICATOR_CONFIG__ONE_USER__ALLOW_OTHER_ACCOUNTS: 'true',
  // Tests with logins also run without root.
  WAITER_SCHEDULER_CONFIG__PROCESS__SHARE_ACCOUNT: 'true',
}

/**
 * Starts Waiter and waits until it is ready. Nothing is left behind however the test ends: `stop()` checks for
 * leftovers, and a guard process cleans up if the test dies.
 *
 * @throws {Error} with Waiter's output, if it does not become ready
 */
export async function startWaiter(options: StartWaiterOptions = {}): Promise<StartedWaiter> {
  const isOwn = options.dataDirectory === undefined
  const dataDirectory = options.dataDirectory ?? mkdtempSync(join(tmpdir(), 'waiter-test-'))
  mkdirSync(dataDirectory, { recursive: true })
  const configFile = join(dataDirectory, 'test-config.yaml')
  // A Waiter that restarts on an existing data directory keeps its configuration file and instance ports, unless the
  // test passes a new configuration. The ports are released when the directory is removed or the test ends.
  const isConfigured = options.config === undefined && existsSync(configFile)
  const ports = isConfigured ? undefined : await claimPorts()
  if (ports !== undefined) writeFileSync(configFile, JSON.stringify(fitToTests(options, ports)))
  const nodes = options.hasDefaultNodes === true ? [] : ['--nodes', '1']
  const where = ['--port', '0', '--data-dir', dataDirectory, '--config', configFile]
  const args = ['--json', ...nodes, ...where, ...(options.args ?? [])]
  const guard = startGuard(dataDirectory, isOwn)
  const life = spawnWaiter(args, options)
  try {
    const ready = await within(readyLine(life), 'Waiter to get ready', { timeoutMs: START_MS_MAX })
    const removeOwn = (): void => {
      if (!isOwn) return
      rmSync(dataDirectory, { recursive: true, force: true, maxRetries: 5 })
      ports?.release()
    }
    return createHandle({ ready, life, dataDirectory, removeOwn, guard })
  } catch (error) {
    signalGroup(life, 'SIGKILL')
    await life.exited
    killInstances(dataDirectory)
    guard.dismiss()
    if (isOwn) rmSync(dataDirectory, { recursive: true, force: true })
    throw new Error(`Waiter did not start: ${(error as Error).message}\n${life.output()}`, { cause: error })
  }
}

/** The result of a start that is expected to fail, or to print something and exit. */
export interface WaiterRun {
  readonly code: number | string
  readonly stdout: string
  readonly stderr: string
}

/** Runs `node scripts/start.mjs` with exactly these arguments, and waits for it to exit. */
export async function runWaiter(args: readonly string[]): Promise<WaiterRun> {
  const directory = args[args.indexOf('--data-dir') + 1]
  const guard = args.includes('--data-dir') && directory !== undefined ? startGuard(directory, false) : undefined
  const life = spawnWaiter(args)
  try {
    const code = await within(life.exited, `the end of a Waiter started with ${args.join(' ')}`, {
      timeoutMs: START_MS_MAX,
    })
    return { code, stdout: life.stdout(), stderr: life.stderr() }
  } catch (error) {
    throw new Error(`${(error as Error).message}\n${life.output()}`, { cause: error })
  } finally {
    signalGroup(life, 'SIGKILL')
    guard?.dismiss()
  }
}

interface Life {
  readonly child: ChildProcess
  readonly exited: Promise<number | string>
  stdout(): string
  stderr(): string
  output(): string
}

/** Returns the Node that a checkout or a release has pinned. */
export function findNode(programs: string): string {
  const pinned = join(programs, 'node_modules/.bin/node')
  return programs !== ROOT && existsSync(pinned) ? realpathSync(pinned) : process.execPath
}

function spawnWaiter(
  args: readonly string[],
  { viaNpm = false, programs = ROOT, environment = {}, wrapper = [] }: StartWaiterOptions = {},
): Life {
  const start = viaNpm ? ['npm', 'start', '--'] : [findNode(programs), join(programs, 'scripts', 'start.mjs')]
  const [command, ...words] = [...wrapper, ...start]
  const child = spawn(command as string, [...words, ...args], {
    cwd: programs,
    // Another release keeps its compile cache in its own folder, so the cache is removed with the release. The shell
    // variable `_` is cleared, because Waiter reads it to detect nohup, under which the tests may run.
    env: {
      ...(programs === ROOT
        ? { ...process.env, ...guestEnvironment(ROOT), ...ACCOUNT_SETTINGS }
        : { ...process.env, NODE_COMPILE_CACHE: undefined, NODE_OPTIONS: `--require="${FLUSH_CACHE}"` }),
      _: undefined,
      ...environment,
    },
    detached: true, // A separate process group lets tests signal Waiter as a terminal does.
    stdio: ['ignore', 'pipe', 'pipe'],
  })
  const text = { stdout: '', stderr: '' }
  for (const name of ['stdout', 'stderr'] as const) {
    child[name].setEncoding('utf8').on('data', (piece: string) => {
      text[name] += piece
      // Cutting copies the whole text, which would hold up a load generator if it happened for each line.
      if (text[name].length > 2 * LOG_CHARS_MAX) text[name] = text[name].slice(-LOG_CHARS_MAX)
    })
  }
  const exited = new Promise<number | string>((resolve, reject) => {
    child.once('error', reject)
    child.once('close', (code, signal) => resolve(code ?? signal ?? 'unknown'))
  })
  return {
    child,
    exited,
    stdout: () => text.stdout,
    stderr: () => text.stderr,
    output: () => `--- stdout\n${text.stdout}\n--- stderr (end)\n${text.stderr.slice(-OUTPUT_SHOWN_CHARS)}`,
  }
}

/** How much of the log a failing test shows. */
const OUTPUT_SHOWN_CHARS = 6_000

async function readyLine(life: Life): Promise<ReadyLine> {
  const firstLine = new Promise<string>(resolve => {
    const look = (): void => {
      const end = life.stdout().indexOf('\n')
      if (end >= 0) resolve(life.stdout().slice(0, end))
    }
    life.child.stdout?.on('data', look)
    look()
  })
  const died = life.exited.then(how => Promise.reject(new Error(`it ended (${how})`)))
  return JSON.parse(await Promise.race([firstLine, died])) as ReadyLine
}

interface HandleParts {
  readonly ready: ReadyLine
  readonly life: Life
  readonly dataDirectory: string
  /** Removes the directory and related resources, if it was created only for this Waiter. */
  removeOwn(): void
  readonly guard: Guard
}

function createHandle({ ready, life, dataDirectory, removeOwn, guard }: HandleParts): StartedWaiter {
  const ports = ready.routers.map(url => Number(new URL(url).port))
  const port = ports[0] as number
  const send: StartedWaiter['request'] = ({ isSentOnce, ...wanted }) => {
    const sendOnce = () => request({ port, signal: AbortSignal.timeout(REQUEST_MS_MAX), ...wanted })
    return isSentOnce ? sendOnce() : outlastElection(wanted, sendOnce)
  }
  let isStopped = false
  let isEndWanted = false
  const handle: StartedWaiter = {
    ready,
    url: ready.routers[0] as string,
    port,
    ports,
    pid: ready.pid,
    nodes: ready.nodes,
    dataDirectory,
    stdout: life.stdout,
    log: life.stderr,
    processes: role => findOwn(ready.pid, `/${role}-main.`),
    instanceProcesses: () => findInstances(dataDirectory),
    request: send,
    api: async (path, routerPort) => {
      const answer = await send({ path, ...(routerPort === undefined ? {} : { port: routerPort }) })
      if (answer.status !== 200) throw new Error(`GET ${path} answered ${answer.status}: ${answer.text}`)
      return JSON.parse(answer.text) as unknown
    },
    interrupt: async (signal = 'SIGINT') => {
      isEndWanted = true
      signalGroup(life, signal)
      return await within(life.exited, `the end of Waiter after ${signal}`, { timeoutMs: STOP_MS_MAX })
    },
    ended: async () => {
      isEndWanted = true
      return await within(life.exited, 'Waiter to end by itself', { timeoutMs: STOP_MS_MAX })
    },
    kill9: async () => {
      isEndWanted = true
      signalGroup(life, 'SIGKILL')
      await life.exited
      const isOwn = ({ group }: ListedProcess): boolean => group === life.child.pid
      await eventually(() => !listProcesses().some(isOwn) || undefined, 'all processes of Waiter to be gone')
    },
    stop: async () => {
      if (isStopped) return
      isStopped = true
      try {
        await endWell(handle, life, isEndWanted)
      } finally {
        signalGroup(life, 'SIGKILL')
        await life.exited
        killInstances(dataDirectory)
        await removeCgroups(dataDirectory)
        guard.dismiss()
        removeOwn()
      }
    },
    [Symbol.asyncDispose]: () => handle.stop(),
  }
  return handle
}

async function endWell(handle: StartedWaiter, life: Life, isEndWanted: boolean): Promise<void> {
  const problems: string[] = []
  const { exitCode, signalCode } = life.child
  if (exitCode !== null || signalCode !== null) {
    if (!isEndWanted) problems.push(`it ended by itself (${signalCode ?? exitCode})`)
  } else {
    const how = await handle.interrupt().catch((error: Error) => error.message)
    if (how !== 0) problems.push(`Ctrl-C ended it with ${how}`)
    const left = findInstances(handle.dataDirectory)
    if (left.length > 0) problems.push(`left running: ${left.map(({ pid, words }) => `${pid} ${words.join(' ')}`)}`)
  }
  if (life.stderr().includes('"a bug')) problems.push('a process crashed')
  if (problems.length > 0) throw new Error(`Waiter did not end well: ${problems.join('; ')}\n${life.output()}`)
}

/** Sends a signal to the whole process group, if it still exists. */
function signalGroup({ child }: Life, signal: NodeJS.Signals): void {
  try {
    if (child.pid !== undefined) process.kill(-child.pid, signal)
  } catch {
    // The process group has already exited.
  }
}

/** Finds the launcher's descendants that run this program, from a build or from sources. */
function findOwn(launcherPid: number, program: string): ListedProcess[] {
  const all = listProcesses()
  const family = new Set([launcherPid])
  for (let size = 0; size !== family.size;) {
    size = family.size
    for (const { pid, parentPid } of all) if (family.has(parentPid)) family.add(pid)
  }
  return all.filter(({ pid, words }) => family.has(pid) && words.some(word => word.includes(program)))
}

function findInstances(dataDirectory: string): ListedProcess[] {
  return listProcesses().filter(({ sandbox }) => sandbox?.startsWith(`${dataDirectory}/`))
}

function killInstances(dataDirectory: string): void {
  if (!existsSync(dataDirectory)) return
  for (const { pid } of findInstances(dataDirectory)) {
    try {
      process.kill(pid, 'SIGKILL')
    } catch {
      // The process has already exited.
    }
  }
}

/**
 * Adds one worker and the claimed instance port range to the test's configuration, unless it sets them itself. All
 * other settings keep Waiter's defaults.
 */
function fitToTests({ config = {} }: StartWaiterOptions, ports: ClaimedPorts): Record<string, unknown> {
  const scheduler = (config['scheduler-config'] ?? {}) as { readonly process?: Readonly<Record<string, unknown>> }
  return {
    workers: 1,
    ...config,
    'scheduler-config': { ...scheduler, process: { 'port-range': [ports.first, ports.last], ...scheduler.process } },
  }
}
