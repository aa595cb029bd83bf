import { randomBytes } from 'node:crypto'
import { setTimeout as pause } from 'node:timers/promises'
import { formatBytes, printable, quoteWord } from '@waiter/base'
import { objectNameOf } from '@waiter/services'
import { type CommandContext, onlyCluster } from '../context.ts'
import { cliError, EXIT } from '../errors.ts'
import { textOf } from '../http/waiter-api.ts'
import type { Io } from '../io.ts'
import { chooseToken } from '../lookup/choose-token.ts'
import { findToken } from '../lookup/find.ts'
import { ask } from '../status/status-api.ts'
import { attach, readTerminalSize } from './attach.ts'
import { NamespaceProof } from './namespace-proof.ts'
import { TaskClient, type TaskPage } from './task-client.ts'

const START_RETRY_MS = 250
const APPROVAL_WAIT_MS = 2_000
/** As with `docker run`, this code says that Waiter has failed, and not the command. */
const EXIT_UNKNOWN = 125

export interface RunOptions {
  readonly beside?: boolean
  readonly detach?: boolean
  readonly kubeContext?: string
  readonly latest?: boolean
  readonly timeout?: number
  readonly terminal?: boolean
}

/**
 * `waiter run`: runs a command on a host, and returns its exit code.
 *
 * @param commandLength how many of the words follow the `--`, or undefined if there is none
 */
export async function runTask(
  context: CommandContext,
  words: readonly string[],
  commandLength: number | undefined,
  options: RunOptions,
): Promise<number> {
  const { io } = context
  const { named, command } = splitWords(io, words, commandLength)
  const token = await chooseToken(context, named)
  const { api, stored } = await findToken(context, token)
  const object = objectNameOf(token, textOf(stored.body, 'owner'))
  const proof = object && new NamespaceProof(io, object.namespace, options.kubeContext)
  const { beside, detach, latest, timeout } = options
  const hasTerminal = !detach && options.terminal !== false && io.isInteractive && io.columns !== undefined
  const type = /^[\w.+-]{1,64}$/.exec(io.environment['TERM'] ?? '')?.[0] ?? 'xterm'
  const task = await TaskClient.open(api, { token, latest }, proof && randomBytes(32).toString('hex'))
  await proof?.requireRights()
  const terminal = hasTerminal ? { ...readTerminalSize(), type } : undefined
  const put = () => task.start({ token, latest, command, beside, detach, terminal, 'timeout-secs': timeout })
  const start = () => startTask(io, proof === undefined ? put : () => proof.present(task.shortId, put))
  await start()
  if (detach) io.out(printable(task.id))
  // A restart of its host would forget a detached command that has not begun.
  if (detach) return leaveRunning(io, task, await untilBegun(io, task, start, proof))
  // kubectl may need the terminal, so the command gets it only afterwards.
  if (proof !== undefined) await untilBegun(io, task, start, proof)
  const release = attach(task, hasTerminal, io.system)
  const { end } = await passOutput(io, task, start).finally(() => {
    task.close()
    release()
  })
  return reportEnd(io, end)
}

/** `waiter tasks output ID`: follows a detached command, and returns its exit code. Ctrl-C leaves the command running. */
export async function showOutput(context: CommandContext, id: string): Promise<number> {
  const { io } = context
  const api = onlyCluster(context)
  const refuse = (): never => {
    const advice = 'Give the whole id that waiter run --detach has printed. Results are kept for up to a week.'
    throw cliError('refused', printable(`there is no command ${id}. ${advice}`))
  }
  // The list shows an id without its host.
  const findHost = async () =>
    (await ask(api, 'GET /tasks', {})).tasks.find(one => one.id === id && one.kind === 'command')?.host
  const name = id.includes('.') ? id : `${id}.${(await findHost()) ?? refuse()}`
  return reportEnd(io, (await passOutput(io, new TaskClient(api, name), refuse)).end)
}

/** Waits until the command has begun or is over. With `proof`, it approves the command, or else withdraws it. */
async function untilBegun(
  io: Io,
  task: TaskClient,
  start: () => Promise<void>,
  proof: NamespaceProof | undefined,
): Promise<TaskPage> {
  const withdraw = () => task.send({ signal: 'SIGINT' }).catch(() => undefined)
  if (proof !== undefined) process.once('SIGINT', withdraw)
  try {
    for (let last: TaskPage | undefined; ; await pause(START_RETRY_MS)) {
      const page = await task.read(0, 0)
      if (page.state === 'unknown') await start()
      else if (page.state !== 'preparing') return page
      if (page.waiting && page.waiting !== last?.waiting) io.err(`waiter: Waiting. ${page.waiting}`)
      if (page.pod !== undefined && page.pod !== last?.pod) await proof?.approve(page.pod).catch(withdrawUnlessBegun)
      last = page
    }
  } finally {
    process.off('SIGINT', withdraw)
  }

  /** kubectl can fail after the approval, for example because a short command has ended and its pod is gone. */
  async function withdrawUnlessBegun(error: unknown): Promise<void> {
    if ((await task.read(0, APPROVAL_WAIT_MS)).state !== 'preparing') return
    await withdraw()
    throw error
  }
}

function leaveRunning(io: Io, task: TaskClient, { state, end }: TaskPage): number {
  if (state === 'lost' || end?.cause === 'not-started') return reportEnd(io, end)
  io.err(`waiter: The command has begun. For its output and result: waiter tasks output ${quoteWord(task.id)}`)
  return EXIT.ok
}

function reportEnd(io: Io, end: TaskPage['end']): number {
  if (end === null) io.err('waiter: Its host has not seen the end of the command, so it may or may not have finished.')
  else if (end.cause !== 'exited') io.err(`waiter: ${end.message}`)
  return end?.['exit-code'] ?? EXIT_UNKNOWN
}

/** One word is a line for the shell. Several words arrive as they are. */
function splitWords(
  { system }: Io,
  words: readonly string[],
  commandLength = 0,
): { named: string | undefined; command: string } {
  const [named, ...surplus] = words.slice(0, words.length - commandLength)
  if (commandLength === 0 || surplus.length > 0) {
    const hint = system.hasUnixShell ? '' : '\nPowerShell may remove the dashes unless you write them in quotes: "--"'
    throw cliError('usage', `write the command after two dashes: waiter run [TOKEN] -- COMMAND${hint}`)
  }
  const command = words.slice(-commandLength)
  return { named, command: command.length === 1 ? command[0]! : command.map(quoteWord).join(' ') }
}

async function startTask(io: Io, put: () => ReturnType<TaskClient['start']>): Promise<void> {
  for (let said: readonly string[] = []; ; await pause(START_RETRY_MS)) {
    const { waiting, warnings = [] } = await put()
    const lines = waiting === null ? warnings : [...warnings, `Waiting. ${waiting}`]
    for (const line of lines) if (!said.includes(line)) io.err(`waiter: ${line}`)
    if (waiting === null) return
    said = lines
  }
}

async function passOutput(io: Io, task: TaskClient, start: () => Promise<void>): Promise<TaskPage> {
  let hasBegun = false
  let said: string | null = null
  for (let from = 0; ;) {
    const page = await task.read(from)
    if (page.waiting && page.waiting !== said) io.err(`waiter: Waiting. ${page.waiting}`)
    said = page.waiting
    if (page.skipped) io.err(`waiter: ${formatBytes(page.skipped)} of earlier output are no longer kept.`)
    for (const { stream, base64 } of page.output) {
      const bytes = Buffer.from(base64, 'base64')
      if (stream === 'stdout') await io.outBytes(bytes)
      else await new Promise(resolve => process.stderr.write(bytes, resolve))
    }
    from = page.next
    hasBegun ||= page.state === 'running'
    if (page.state === 'ended' || page.state === 'lost' || (page.state === 'unknown' && hasBegun)) return page
    // Waiter has restarted on the host while it was fetching the code.
    if (page.state === 'unknown') await pause(START_RETRY_MS).then(start)
  }
}
