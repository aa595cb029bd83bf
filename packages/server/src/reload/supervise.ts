import { LauncherProcess } from './launcher-process.ts'
import { type Release, type Started, THIS_RELEASE } from './protocol.ts'
import { listenForReloads } from './reload-socket.ts'

/**
 * Implements `waiter supervise`: runs a launcher with these arguments, and replaces it on request, so that systemd sees
 * one long-lived process. It exits when the current launcher does, with the same code.
 */
export async function supervise(args: readonly string[]): Promise<void> {
  const supervisor = new Supervisor(args)
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, () => supervisor.stop())
  await supervisor.start()
}

class Supervisor {
  readonly #args: readonly string[]
  #current: LauncherProcess
  #started: Started | undefined
  #isReloading = false
  #isStopping = false

  constructor(args: readonly string[]) {
    this.#args = args
    this.#current = this.#fork(THIS_RELEASE)
  }

  async start(): Promise<void> {
    try {
      await this.#current.ask({ kind: 'prepare', predecessor: undefined })
      this.#started = await this.#current.ask({ kind: 'start' })
    } catch {
      // If startup failed, the launcher prints the reason and exits.
    }
    if (this.#started !== undefined) await listenForReloads(this.#started.dataDirectory, next => this.#reload(next))
  }

  /** Stops the launcher. A reload in progress finishes first, because no launcher can stop the instances during one. */
  stop(): void {
    this.#isStopping = true
    if (!this.#isReloading) this.#current.kill('SIGTERM')
  }

  async #reload(release: Release): Promise<void> {
    if (this.#isStopping) throw new Error('Waiter is stopping')
    if (this.#isReloading) throw new Error('another reload is running: try again when it has ended')
    this.#isReloading = true
    try {
      const old = this.#current
      this.#current = await this.#startSuccessor(old, this.#fork(release))
      await old.retire(this.#current)
    } finally {
      this.#isReloading = false
      if (this.#isStopping) this.stop()
    }
  }

  /** Starts the new launcher. If that fails, the old launcher keeps running. */
  async #startSuccessor(old: LauncherProcess, next: LauncherProcess): Promise<LauncherProcess> {
    let isSuspended = false
    try {
      await next.ask({ kind: 'prepare', predecessor: this.#started?.self })
      await old.ask({ kind: 'suspend' })
      isSuspended = true
      this.#started = await next.ask({ kind: 'start' })
      return next
    } catch (error) {
      next.kill('SIGKILL')
      await next.ended
      if (isSuspended) await old.ask({ kind: 'resume' }).catch(exitForRestart)
      throw new Error(`${(error as Error).message}\nWaiter goes on with its former release and configuration.`)
    }
  }

  #fork(release: Release): LauncherProcess {
    const launcher = new LauncherProcess(release, this.#args)
    void launcher.ended.then(code => {
      if (launcher === this.#current) process.exit(code)
    })
    return launcher
  }
}

/**
 * Exits after a failed reload has left no control processes running, so that the service manager restarts Waiter.
 * Routers alone cannot start services. The next start adopts the running instances.
 */
function exitForRestart(error: Error): never {
  process.stderr.write(`waiter: cannot go on after a failed reload: ${error.message}\n`)
  process.exit(1)
}
