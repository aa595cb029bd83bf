import { AssertionError } from 'node:assert'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { listProcesses, type StartedWaiter, startGuard, startWaiter } from '@waiter/testkit'
import { ScenarioClient } from './scenario-client.ts'

/** A Waiter that can be killed at any moment, and is started again on the same data directory. */
export class RestartableWaiter implements AsyncDisposable {
  readonly #config: Readonly<Record<string, unknown>>
  readonly #dataDirectory = mkdtempSync(join(tmpdir(), 'waiter-scenario-'))
  readonly #cleanUp = new AsyncDisposableStack()
  #crashed = new AbortController()
  #waiter: StartedWaiter | undefined
  #isConfigured = false

  constructor(config: Readonly<Record<string, unknown>>) {
    this.#config = config
    const guard = startGuard(this.#dataDirectory, true)
    this.#cleanUp.defer(() => {
      rmSync(this.#dataDirectory, { recursive: true, force: true, maxRetries: 5 })
      guard.dismiss()
    })
  }

  /** Sends SIGKILL to all processes of Waiter before it returns, even if Waiter is still starting. */
  crash(): void {
    this.#crashed.abort()
    for (const { pid, parentPid, words } of listProcesses())
      if (parentPid === process.pid && words.includes('--data-dir') && words.includes(this.#dataDirectory))
        process.kill(-pid, 'SIGKILL')
  }

  /** Runs `work`. After a crash it restarts Waiter and runs `work` again. */
  async run(work: (client: ScenarioClient) => Promise<void>): Promise<void> {
    for (;;) {
      const { signal } = this.#crashed
      try {
        this.#waiter ??= await this.#start()
        await work(new ScenarioClient(this.#waiter, signal))
      } catch (error) {
        if (!signal.aborted || error instanceof AssertionError) throw error
      } finally {
        if (signal.aborted) await this.#waiter?.kill9()
      }
      if (!signal.aborted) return
      this.#waiter = undefined
      this.#crashed = new AbortController()
    }
  }

  /** The log since the last start. */
  log(): string {
    return this.#waiter?.log() ?? ''
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#cleanUp.disposeAsync()
  }

  async #start(): Promise<StartedWaiter> {
    // Without `config` a restart keeps its configuration, and so the ports of its instances.
    const options = this.#isConfigured ? {} : { config: this.#config }
    this.#isConfigured = true
    return this.#cleanUp.use(await startWaiter({ ...options, dataDirectory: this.#dataDirectory }))
  }
}
