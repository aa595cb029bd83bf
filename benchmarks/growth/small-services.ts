import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { StartedWaiter } from '../../packages/testkit/src/index.ts'

const SOURCE = fileURLToPath(new URL('small-service.c', import.meta.url))

/** The program of `small-service.c`, compiled. */
export class SmallServices {
  readonly #directory = mkdtempSync(join(tmpdir(), 'waiter-growth-'))
  readonly #program = join(this.#directory, 'server')

  /** @throws {Error} when there is no C compiler (Debian: gcc libc6-dev) */
  constructor() {
    execFileSync('cc', ['-O2', '-o', this.#program, SOURCE])
  }

  describe(name: string): Record<string, unknown> {
    return {
      cmd: `exec ${this.#program}`,
      name,
      cpus: 0.01,
      mem: 32,
      version: '1',
      'health-check-url': '/',
      'min-instances': 1,
    }
  }

  /** Registers so many tokens, each for a service of its own; nothing starts yet. */
  async register(waiter: StartedWaiter, count: number): Promise<readonly string[]> {
    const names = Array.from({ length: count }, (_, at) => `small-${at}`)
    for (const name of names) {
      const { status, text } = await waiter.request({
        method: 'POST',
        path: `/token?token=${name}`,
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify(this.describe(name)),
      })
      if (status !== 200) throw new Error(`cannot register ${name}: ${status} ${text.slice(0, 300)}`)
    }
    return names
  }

  remove(): void {
    rmSync(this.#directory, { recursive: true, force: true })
  }
}
