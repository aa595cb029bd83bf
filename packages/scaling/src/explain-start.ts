import {
  computeHealthCheckTarget,
  GRPC_HEALTH_PATH,
  type HealthCheckFinding,
  type ServiceDefinition,
  type StartFindings,
  type Symptom,
  suggestGraceSecs,
} from '@waiter/services'
import { hasExited, type InstanceFacts, isOverMemory, signalOf } from './instance-facts.ts'

/** A command that exits within this time has failed immediately, without waiting for a dependency. */
const AT_ONCE_MS = 1_000
/** The shell's exit codes for a command that was not found or is not executable. */
const NOT_FOUND = 127
const NOT_EXECUTABLE = 126
/** The length at which paths in messages are truncated. */
const PATH_CHARS_MAX = 200
/** The statuses with which servers reject an unknown `Host`: 400 (Django), 403 (Rails) and 421 (standard HTTP). */
const MAY_REFUSE_HOST: ReadonlySet<number> = new Set([400, 403, 421])
const CLIENT_ERROR = 400
const SERVER_ERROR = 500
const BAD_REQUEST = 400
const UNAUTHORIZED = 401
const PAGE_NOT_FOUND = 404

/** The signals with which a program ends itself, or the kernel ends a faulty program. */
const CRASH_SIGNAL = /^SIG(?:ILL|TRAP|ABRT|BUS|FPE|SEGV|SYS)$/

const PORT_TAKEN = /EADDRINUSE|address (?:is )?already in use/i
const OTHER_NODE = /\bNODE_MODULE_VERSION \d+/
/** Matches transient startup errors, which suggest that a dependency was not ready yet. */
const MAY_PASS = /ECONNREFUSED|connection refused|EAGAIN|temporarily unavailable|timed? ?out/i

const IS_LOOPBACK = /^(?:127\.|::1$|localhost$)/

/** The diagnosis of an instance that failed to start or has not started yet. */
export interface StartCause {
  /** The word by which the status names this cause. */
  readonly kind:
    | 'memory'
    | 'command-exits'
    | 'crash'
    | 'port'
    | 'grace-period-secs'
    | 'slow-start'
    | 'health-check-url'
    | 'health-check'
    | 'launch-failed'
  readonly symptom?: Symptom | undefined
  /** The port on which a process listens instead of `$PORT0`, if there is exactly one. */
  readonly otherPort?: number | undefined
  /** One sentence with the facts. It contains no output of the service, because every user may read it. */
  readonly text: string
  /** What the user should do. Empty if the user should just wait. */
  readonly advice: string
  /** True if another start would fail in the same way, so that one failure is enough evidence. */
  readonly isCertain: boolean
}

/**
 * Explains why an instance has failed to start, or has not started yet (rules D12 and D13). Returns undefined if
 * nothing is known beyond the instance's `message`.
 */
export function explainStart(instance: InstanceFacts, definition: ServiceDefinition): StartCause | undefined {
  const memory = explainMemory(instance, definition)
  if (memory !== undefined) return memory
  const end = explainSignal(instance) ?? explainExit(instance, definition)
  return end === undefined ? explainSilence(instance, definition) : { kind: 'command-exits', ...end }
}

type Description = Omit<StartCause, 'kind'>

/** Explains an instance that was killed for exceeding its memory limit, however long it had run. */
export function explainMemory(
  instance: InstanceFacts,
  { effective }: ServiceDefinition,
  subject = 'It',
): StartCause | undefined {
  if (!isOverMemory(instance)) return undefined
  const memory = instance.findings?.memory
  return {
    kind: 'memory',
    text:
      memory === undefined
        ? `${subject} was killed for memory: it used more than mem (${effective.mem} MiB).`
        : `${subject} was killed for memory: ${Math.round(memory.usedMb)} of ${memory.limitMb} MiB.`,
    advice: 'Raise mem, or make the service use less (Java: -Xmx).',
    isCertain: true,
  }
}

/** Explains a program that crashed or was killed by a signal, even if a shell reports the signal as an exit code. */
function explainSignal(instance: InstanceFacts): Description | undefined {
  const signal = signalOf(instance)
  if (signal === undefined) return undefined
  return {
    text: `The command was killed by signal ${signal}${durationOf(instance)}.`,
    advice: adviceOnSignal(signal),
    isCertain: false,
  }
}

function adviceOnSignal(signal: string): string {
  if (signal === 'SIGKILL') return 'If nobody sent SIGKILL, the machine was out of memory: see its kernel log (dmesg).'
  if (CRASH_SIGNAL.test(signal)) return `With ${signal}, the program crashed: read what it wrote, or run cmd by hand.`
  return `Waiter did not send ${signal}. Read what the program wrote, and look for another sender or a limit (ulimit).`
}

/** The advice for a command that exited, by where its files come from. */
const ADVICE = {
  image: {
    notFound: 'Check that the image has the programs that cmd names.',
    exited: 'Read what it wrote. Check cmd, env and the files that the image expects.',
  },
  release: {
    notFound:
      'Check the names and paths in cmd. The program must be in the release, or installed on the host. A pod has only those of its image, which the key image chooses.',
    exited:
      'Read what it wrote, or run cmd by hand. If that works, it may miss variables or files: a release has no .env ' +
      '(use env or waiter secrets), and nothing that .gitignore or .waiterignore lists.',
  },
  plain: {
    notFound: 'Check the names and paths in cmd; its working directory is a new, empty one.',
    exited:
      'Read what it wrote, or run cmd by hand. If that works, it may miss variables (set them in env) or files: ' +
      'its working directory (begin cmd with cd DIR) and HOME are new and empty.',
  },
} as const

/** Explains a command that exited by itself. */
function explainExit(instance: InstanceFacts, { effective }: ServiceDefinition): Description | undefined {
  const advice = ADVICE[effective.image !== undefined ? 'image' : effective.release !== undefined ? 'release' : 'plain']
  const { exitCode, findings, stderrTail } = instance
  const output = stderrTail || (findings?.stdoutTail ?? '')
  if (!hasExited(instance)) return undefined
  if (findings?.isInBackground)
    return {
      text: `The command exited with code ${exitCode} because its server went to the background.`,
      advice:
        'Keep the server in the foreground: remove --daemon or & from cmd and from its start script (nginx: daemon off;).',
      isCertain: true,
    }
  if (exitCode === 0)
    return {
      text: 'The command exited with code 0 instead of serving.',
      advice:
        'Keep the server in the foreground (nginx: daemon off;), and do not let it wait for input: its stdin is empty.',
      isCertain: true,
    }
  if (exitCode === NOT_FOUND)
    return {
      text: 'The shell did not find the command (exit code 127).',
      advice: advice.notFound,
      isCertain: true,
    }
  if (exitCode === NOT_EXECUTABLE)
    return {
      text: 'The shell may not execute the command (exit code 126).',
      advice: 'Make the file executable (chmod +x), or start it with its interpreter.',
      isCertain: true,
    }
  if (PORT_TAKEN.test(output))
    return {
      symptom: 'closed-port',
      text: `The command exited with code ${exitCode} because a port was in use already (EADDRINUSE).`,
      advice:
        'Instances share the ports of their machine: listen on $PORT0 only, or ask for more with ports ($PORT1 and so on).',
      isCertain: false,
    }
  if (effective.release !== undefined && OTHER_NODE.test(output))
    return {
      text: `The command exited with code ${exitCode} because a native module was compiled for another version of Node.`,
      advice: 'Compile it for the present Node: run waiter deploy --rebuild in the folder of the project.',
      isCertain: true,
    }
  return {
    text: `The command exited with code ${exitCode}${durationOf(instance)}.`,
    advice: advice.exited,
    isCertain: isAtOnce(instance) && output.trim() !== '' && !MAY_PASS.test(output),
  }
}

function isAtOnce({ startedAtMs, endedAtMs }: InstanceFacts): boolean {
  return endedAtMs !== null && endedAtMs - startedAtMs <= AT_ONCE_MS
}

function durationOf({ startedAtMs, endedAtMs }: InstanceFacts): string {
  const seconds = Math.round(((endedAtMs ?? startedAtMs) - startedAtMs) / 1_000)
  return seconds < 2 ? '' : ` after ${seconds} seconds`
}

/** Explains a process that is still running, or was stopped because it did not become healthy in time. */
function explainSilence(instance: InstanceFacts, definition: ServiceDefinition): StartCause | undefined {
  const { endedAtMs, flags, findings } = instance
  if (endedAtMs !== null && !flags.includes('never-passed-health-checks')) return undefined
  const check = lastCheckOf(instance, definition)
  const otherPorts = findings?.otherPorts ?? []
  // Servers such as Gunicorn listen before they have loaded the application, so a healthy start has time-outs too.
  if (check.problem === 'timeout' && endedAtMs === null) {
    const advice = 'That is usual while an application loads. If it lasts, make the health check answer faster.'
    return { ...explainCheck(check, definition), advice }
  }
  if (check.problem !== 'refused') return explainCheck(check, definition)
  // With a separate health check port, the service port is probed only after the health check has responded. So a
  // refusal on the service port means that the health check page works.
  const { portIndex } = computeHealthCheckTarget(definition.effective)
  const hasPageAnswered = portIndex !== 0 && check.port === instance.port
  const index = hasPageAnswered ? 0 : portIndex
  const wanted = { port: check.port, variable: `$PORT${index}` }
  if (findings?.container !== undefined && !flags.includes('has-responded')) {
    const inside = { ...wanted, port: findings.container.port + index }
    // The address that Waiter connects to means nothing inside the container, and loopback is left out of the text.
    const unnamed = { ...instance, host: 'localhost' }
    return explainContainerPort(findings, inside) ?? explainNothingListens(unnamed, inside, definition)
  }
  if (!flags.includes('has-connected'))
    return otherPorts.length > 0
      ? explainOtherPort(otherPorts, wanted, definition)
      : explainNothingListens(instance, wanted, definition)
  if (!hasPageAnswered) return explainCheck(check, definition)
  return {
    kind: 'port',
    symptom: 'closed-port',
    text: `The health page answers, but nothing listens on $PORT0 (${check.port}).`,
    advice: 'Make the service listen on the port in PORT0: Waiter sends requests there.',
    isCertain: false,
  }
}

interface NamedPort {
  readonly port: number
  /** The port's environment variable, such as `$PORT0`. */
  readonly variable: string
}

/** Explains a container that listens, but not where Waiter connects. The port of an image is often fixed. */
function explainContainerPort(
  { container, otherPorts = [] }: StartFindings,
  wanted: NamedPort,
): StartCause | undefined {
  if (container?.isLoopbackOnly)
    return {
      kind: 'port',
      symptom: 'closed-port',
      text: `The container listens on port ${container.port} of its own loopback address, which nothing outside it can reach.`,
      advice: 'Make the service listen on 0.0.0.0.',
      isCertain: true,
    }
  if (otherPorts.length === 0) return undefined
  const choice = otherPorts.length === 1 ? otherPorts[0] : 'the right one'
  return {
    kind: 'port',
    symptom: 'other-port',
    text: `The container listens on ${listPorts(otherPorts)}, not on ${wanted.variable} (${wanted.port}).`,
    advice: `Set env.PORT to ${choice}, or make the service listen on the port in ${wanted.variable.slice(1)}.`,
    isCertain: true,
  }
}

function listPorts(ports: readonly number[]): string {
  return `port${ports.length > 1 ? 's' : ''} ${new Intl.ListFormat('en').format(ports.map(String))}`
}

function explainOtherPort(
  ports: readonly number[],
  { port, variable }: NamedPort,
  definition: ServiceDefinition,
): StartCause {
  // The manual and most frameworks use PORT, which equals PORT0 unless the service sets it.
  const alias =
    variable === '$PORT0' && definition.effective.env['PORT'] === undefined ? ' PORT has the same value.' : ''
  return {
    kind: 'port',
    symptom: 'other-port',
    ...(variable === '$PORT0' && ports.length === 1 && { otherPort: ports[0] }),
    text: `The process listens on ${listPorts(ports)}, not on ${variable} (${port}).`,
    advice:
      definition.effective['fixed-port'] === port
        ? 'Set fixed-port to the port on which the service listens.'
        : `Make the service listen on the port in the environment variable ${variable.slice(1)}.${alias}`,
    isCertain: true,
  }
}

function explainNothingListens(
  { host, endedAtMs }: InstanceFacts,
  { port, variable }: NamedPort,
  definition: ServiceDefinition,
): StartCause {
  const where = IS_LOOPBACK.test(host) ? `${variable} (${port})` : `${host}, port ${port} (${variable})`
  const asProcess = IS_LOOPBACK.test(host)
    ? `listen on the port in ${variable.slice(1)}`
    : `listen on the port in ${variable.slice(1)} at the address in HOST, or at all addresses`
  const listening =
    definition.effective.image === undefined
      ? asProcess
      : `listen on ${host.includes(':') ? '::' : '0.0.0.0'}, port ${port}. In a container, env.PORT chooses another port`
  if (endedAtMs === null)
    return {
      kind: 'slow-start',
      symptom: 'closed-port',
      text: `Nothing listens on ${where} yet.`,
      advice: '',
      isCertain: false,
    }
  return {
    kind: 'grace-period-secs',
    symptom: 'closed-port',
    text: `The service was still starting when its grace period ended: nothing listened on ${where}.`,
    advice: `If it needs longer to start, raise ${describeGrace(definition)}. Otherwise make it ${listening}.`,
    isCertain: false,
  }
}

/** Completes the word "raise". */
function describeGrace({ effective: { 'grace-period-secs': secs } }: ServiceDefinition): string {
  const suggested = suggestGraceSecs(secs)
  // With 0, a start may already take any time.
  return `grace-period-secs (${secs})${secs > 0 && suggested > secs ? ` to ${suggested}` : ''}`
}

/** Explains a health check that got a response, or whose connection was at least accepted. */
function explainCheck(check: HealthCheckFinding, definition: ServiceDefinition): StartCause {
  const { status } = check
  const isWrongPath = status !== null && status < SERVER_ERROR && status !== UNAUTHORIZED
  return { kind: isWrongPath ? 'health-check-url' : 'health-check', ...describeCheck(check, definition) }
}

function describeCheck(check: HealthCheckFinding, definition: ServiceDefinition): Description {
  const { effective, core } = definition
  const request = `GET ${check.path.slice(0, PATH_CHARS_MAX)} on port ${check.port}`
  const grace = describeGrace(definition)
  const { status, problem } = check
  const isClientError = status !== null && status >= CLIENT_ERROR && status < SERVER_ERROR
  const symptom = status === BAD_REQUEST ? 'bad-request' : isClientError ? 'client-error' : undefined
  if (check.path === GRPC_HEALTH_PATH && check.path !== effective['health-check-url'])
    return {
      text: `The health service of gRPC on port ${check.port} answered NOT_SERVING.`,
      advice: `If it needs longer to start, raise ${grace}. If that answer is wrong, set health-check-grpc to false.`,
      isCertain: false,
    }
  // The front page of a new release stands in for a missing health page.
  if (status !== null && effective.release !== undefined && check.path !== effective['health-check-url'])
    return {
      symptom,
      text: `${request} answered ${status}.`,
      advice: `${adviceOnStatus(status, grace)} If that answer is intended, set health-check-url to a path that answers 200.`,
      isCertain: false,
    }
  if (status !== null) {
    const isDefault = core['health-check-url'] === undefined
    const origin = isDefault ? `; ${effective['health-check-url']} is the default of health-check-url` : ''
    return {
      symptom: isDefault && status === PAGE_NOT_FOUND ? 'no-health-page' : symptom,
      text: `${request} answered ${status}${origin}.`,
      advice: adviceOnStatus(status, grace),
      isCertain: isClientError,
    }
  }
  switch (problem) {
    case 'timeout':
      return {
        text: `${request} was not answered in time.`,
        advice: `Make the health check answer faster, or raise ${grace}.`,
        isCertain: false,
      }
    case 'tls-error':
      return {
        text: `${request} failed: TLS did not work.`,
        advice: 'Check that backend-proto and health-check-proto are what the service speaks, and its certificate.',
        isCertain: false,
      }
    case 'refused':
      return {
        symptom: 'closed-port',
        text: `The service stopped listening on port ${check.port}.`,
        advice: 'Read what it wrote.',
        isCertain: false,
      }
    default:
      return {
        text: `${request} got no answer: the service closed the connection.`,
        advice: `Check that the service speaks backend-proto (${effective['backend-proto']}) on this port.`,
        isCertain: false,
      }
  }
}

function adviceOnStatus(status: number, grace: string): string {
  if (status === UNAUTHORIZED)
    return 'Set health-check-authentication to standard, or let health-check-url answer without credentials.'
  if (status >= SERVER_ERROR) return `Read what the service wrote. If it only needs longer to start, raise ${grace}.`
  const path = 'Set health-check-url to a path that answers with a 2xx status.'
  return MAY_REFUSE_HOST.has(status)
    ? `${path} If the service serves its own host name only, set health-check-host to that name.`
    : path
}

/** Returns the latest health check. If the host does not report it, it is inferred from the instance's flags. */
function lastCheckOf(instance: InstanceFacts, { effective }: ServiceDefinition): HealthCheckFinding {
  const { findings, flags, healthCheckStatus: status, port, extraPorts } = instance
  if (findings?.check !== undefined) return findings.check
  const target = computeHealthCheckTarget(effective)
  const asked = { path: target.url, port: [port, ...extraPorts][target.portIndex] ?? port }
  if (status !== null) return { ...asked, status, problem: null }
  return { ...asked, status: null, problem: problemOf(flags) }
}

function problemOf(flags: readonly string[]): HealthCheckFinding['problem'] {
  if (flags.includes('ssl-exception')) return 'tls-error'
  if (flags.includes('timeout-exception')) return 'timeout'
  return flags.includes('has-connected') ? 'hangup' : 'refused'
}
