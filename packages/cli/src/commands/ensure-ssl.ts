import { setTimeout as wait } from 'node:timers/promises'
import { connect } from 'node:tls'
import { MS_PER_SECOND, printable } from '@waiter/base'
import type { CommandContext } from '../context.ts'
import { cliError, EXIT } from '../errors.ts'

const RETRY_MS = 1_000

export interface EnsureSslOptions {
  readonly timeout: number
  readonly port: number
}

/** `waiter ensure-ssl TOKEN`: checks that the token's host serves TLS with a trusted certificate for its name. */
export async function ensureSsl({ io }: CommandContext, token: string, options: EnsureSslOptions): Promise<number> {
  const problem = await shakeHands(token, options.port, options.timeout * MS_PER_SECOND)
  if (problem !== undefined) throw cliError('notDone', `no TLS with ${token}:${options.port}: ${problem}`)
  io.out(printable(`Successfully connected: TLS with ${token}:${options.port} works.`))
  return EXIT.ok
}

/** Retries the TLS check until it succeeds or times out. */
export async function waitForSsl(context: CommandContext, token: string, options: EnsureSslOptions): Promise<number> {
  const deadlineMs = performance.now() + options.timeout * MS_PER_SECOND
  for (;;) {
    const leftMs = Math.max(1, deadlineMs - performance.now())
    const problem = await shakeHands(token, options.port, leftMs)
    if (problem === undefined || performance.now() + RETRY_MS >= deadlineMs) break
    await wait(RETRY_MS)
  }
  return await ensureSsl(context, token, { ...options, timeout: 1 })
}

/** @returns the handshake error, or undefined on success */
function shakeHands(host: string, port: number, timeoutMs: number): Promise<string | undefined> {
  const { promise, resolve } = Promise.withResolvers<string | undefined>()
  const socket = connect({ host, port, servername: host })
  const timer = setTimeout(() => resolve(`no answer within ${Math.round(timeoutMs)} ms`), timeoutMs)
  socket.once('secureConnect', () => resolve(undefined))
  socket.once('error', error => resolve(error.message))
  return promise.finally(() => {
    clearTimeout(timer)
    socket.destroy()
  })
}
