import { type ChildProcess, fork } from 'node:child_process'
import type { FromLauncher, Order, Release, Started, ToLauncher } from './protocol.ts'

/**
 * How long the supervisor waits for a launcher to carry out a command. It exceeds the time that a starting launcher may
 * spend waiting for the first leader election.
 */
export const ORDER_MS_MAX = 180_000

/** The supervisor's handle of one launcher. */
export class LauncherProcess {
  /** Resolves with the exit code. */
  readonly ended: Promise<number>
  readonly #child: ChildProcess
  #answer: PromiseWithResolvers<Started | undefined> | undefined
  #successor: LauncherProcess | undefined

  constructor({ node, entry }: Release, args: readonly string[]) {
    // Use a separate process group, so that Ctrl-C reaches only the supervisor, which may be in the middle of a reload.
    this.#child = fork(entry, args, { execPath: node, execArgv: [], detached: true, stdio: ['ignore', 1, 2, 'ipc'] })
    this.ended = new Promise(resolve => {
      this.#child.once('close', code => resolve(code ?? 1))
    })
    this.#child.on('error', error => this.#answer?.reject(error))
    this.#child.on('message', (message: FromLauncher) => {
      if (message.kind === 'done') this.#answer?.resolve(message.started)
      else if (message.kind === 'failed') this.#answer?.reject(new Error(message.message))
      else if (this.#successor !== undefined) this.#successor.#send(message)
    })
  }

  /** Sends a command; only one may be pending. Rejects if the launcher fails, exits or times out. */
  async ask(order: Order): Promise<Started | undefined> {
    const answer = Promise.withResolvers<Started | undefined>()
    this.#answer = answer
    void this.ended.then(code => answer.reject(new Error(`the launcher ended with code ${code}: see Waiter's log`)))
    const timer = setTimeout(() => {
      answer.reject(new Error(`the launcher did not ${order.kind} within ${ORDER_MS_MAX / 1_000} s`))
      this.kill('SIGKILL')
    }, ORDER_MS_MAX)
    this.#send(order)
    return await answer.promise.finally(() => clearTimeout(timer))
  }

  /**
   * Tells the old launcher to let its routers finish their requests, and waits for it to exit. The launcher kills
   * routers that take longer than `shutdown-grace-ms`.
   */
  async retire(successor: LauncherProcess): Promise<void> {
    this.#successor = successor
    this.#send({ kind: 'retire' })
    await this.ended
  }

  kill(signal: NodeJS.Signals): void {
    this.#child.kill(signal)
  }

  #send(message: ToLauncher): void {
    // Ignore send errors. They occur only if the launcher has exited, which `ended` reports.
    if (this.#child.connected) this.#child.send(message, () => undefined)
  }
}
