import type { Stage } from './stage.ts'

const PROBE_MS = 500
/** A router has fallen behind if more than this share of the probes took longer than this time. */
const LATE = { share: 0.05, ms: 250 }

/**
 * Watches whether routers get enough CPU time. The cases share them, so one that has fallen behind delays every
 * service, whatever its autoscaler does.
 */
export class RouterLag implements Disposable {
  readonly #probes: { readonly sentMs: number; answeredMs?: number }[] = []
  readonly #timer: NodeJS.Timeout

  constructor(waiters: readonly Stage[]) {
    this.#timer = setInterval(() => this.#probe(waiters), PROBE_MS)
  }

  /** @param sinceMs a time of `performance.now()` */
  hasFallenBehind(sinceMs: number): boolean {
    const probes = this.#probes.filter(({ sentMs }) => sentMs >= sinceMs)
    const late = probes.filter(({ sentMs, answeredMs = performance.now() }) => answeredMs - sentMs > LATE.ms)
    return late.length > LATE.share * probes.length
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer)
  }

  #probe(waiters: readonly Stage[]): void {
    const index = this.#probes.push({ sentMs: performance.now() }) - 1
    const answers = waiters.flatMap(waiter => waiter.routers.map(router => waiter.ask(router, '/status')))
    Promise.all(answers).then(
      () => Object.assign(this.#probes[index]!, { answeredMs: performance.now() }),
      () => undefined,
    )
  }
}
