import { type ChildProcess, spawn } from 'node:child_process'
import { attempt, type Logger } from '@waiter/base'
import { OrderError } from '../client/authority.ts'

/** How much of the end of a failed command's standard error is logged. */
const STDERR_CHARS_MAX = 2_000
/** The arguments that Waiter adds. They are checked here too, because a restored record may hold anything. */
const ARGUMENTS = /^(?:present|cleanup) _acme-challenge(?:\.[a-z0-9-]+)+\. [\w-]{43}$/
/** Kills the process group `$1` when its standard input closes, which happens when the leader dies. */
const WATCHDOG = 'read -r _; kill -s KILL -- "-$1"'

export interface DnsCommand {
  /** The program and its first arguments. */
  readonly words: readonly string[]
  readonly timeoutMs: number
}

/**
 * Runs the operator's command, without a shell. When it ends, or the leader does, its whole process group is killed.
 *
 * @throws OrderError unless it exits with 0. Its output goes only to the log, because every user may read the error.
 */
export async function runDnsCommand(
  { words: [program = '', ...first], timeoutMs }: DnsCommand,
  args: readonly [action: string, name: string, value: string],
  signal: AbortSignal,
  log: Logger,
): Promise<void> {
  if (!ARGUMENTS.test(args.join(' ')))
    throw new OrderError('dns-command', 'reject', 'The name or the value of the TXT record is not valid.')
  signal.throwIfAborted()
  const child = spawn(program, [...first, ...args], { stdio: ['ignore', 'ignore', 'pipe'], detached: true })
  const watchdog = child.pid === undefined ? undefined : startWatchdog(child.pid, log)
  let stderr = ''
  child.stderr.setEncoding('utf8').on('data', (piece: string) => {
    stderr = (stderr + piece).slice(-STDERR_CHARS_MAX)
  })
  const { promise, resolve } = Promise.withResolvers<string | undefined>()
  const kill = (): void => killGroup(child.pid)
  const timer = setTimeout(() => resolve(`did not end within ${timeoutMs} ms`), timeoutMs)
  const stop = (): void => {
    kill()
    resolve('was stopped')
  }
  signal.addEventListener('abort', stop)
  child.once('error', (error: NodeJS.ErrnoException) => resolve(`could not start (${error.code})`))
  // A background process of the command would keep the pipe open, and so delay `close`.
  child.once('exit', kill)
  child.once('close', (code, killedBy) => resolve(code === 0 ? undefined : `ended with ${code ?? killedBy}`))
  const failure = await promise
  clearTimeout(timer)
  signal.removeEventListener('abort', stop)
  if (child.exitCode === null && child.signalCode === null) kill()
  watchdog?.kill('SIGKILL')
  child.stderr.destroy()
  if (failure === undefined) return
  log.warn({ action: args[0], record: args[1], failure, stderr }, 'acme.dns-command failed')
  throw new OrderError('dns-command', 'retry', `acme.dns-command ${failure}. The leader's log has its output.`)
}

function startWatchdog(pid: number, log: Logger): ChildProcess {
  return spawn('/bin/sh', ['-c', WATCHDOG, 'waiter-dns-watchdog', String(pid)], {
    stdio: ['pipe', 'ignore', 'ignore'],
    detached: true,
  }).on('error', error => log.warn({ err: error }, 'could not start the watchdog of acme.dns-command'))
}

function killGroup(pid: number | undefined): void {
  // All processes of the group may have ended.
  if (pid !== undefined) attempt(() => process.kill(-pid, 'SIGKILL'))
}
