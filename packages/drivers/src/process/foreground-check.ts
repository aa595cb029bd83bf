import { BoundedMap, type Clock } from '@waiter/base'
import type { HealthReport } from '@waiter/schedulers/driver'
import type { ServiceDefinition } from '@waiter/services'

/** A command that sends its server to the background exits within this time after the server is ready. */
const DETACH_MS = 3_000
/** The services whose command has shown that it stays in the foreground, so that their later starts cost nothing. */
const inForeground = new BoundedMap<string, true>(10_000)

interface ForegroundCheckOptions {
  readonly clock: Clock
  /** Whether the server runs in another session than its command. */
  listensApart(): Promise<boolean> | undefined
  isStarting(): boolean
  onReport(report: HealthReport): void
}

/**
 * Holds back an instance's first passed health check until its command has shown that it stays in the foreground. A
 * deployment must not take a server for healthy that is about to end with its command.
 */
export class ForegroundCheck {
  readonly #options: ForegroundCheckOptions
  /** The first pass and the latest report, while it is open whether the command stays in the foreground. */
  #heldReports: readonly HealthReport[] | undefined

  constructor(options: ForegroundCheckOptions) {
    this.#options = options
  }

  /** Passes a report on to `onReport`, now or later. */
  screen(report: HealthReport, { id, effective }: ServiceDefinition): void {
    const isUnproven = effective.release !== undefined && !inForeground.has(id)
    if (this.#heldReports !== undefined) this.#heldReports = [this.#heldReports[0]!, report]
    else if (isUnproven && this.#options.isStarting() && report.state === 'healthy') void this.#hold(id, report)
    else this.#options.onReport(report)
  }

  async #hold(serviceId: string, pass: HealthReport): Promise<void> {
    const { clock, listensApart, isStarting, onReport } = this.#options
    this.#heldReports = [pass]
    // Supervisors in the foreground may give their server a session too, so only waiting tells the two apart.
    if (await listensApart()) await new Promise<void>(resolve => clock.schedule(DETACH_MS, resolve))
    const reports = this.#heldReports
    this.#heldReports = undefined
    if (!isStarting()) return
    inForeground.setNewest(serviceId, true)
    for (const report of reports) onReport(report)
  }
}
