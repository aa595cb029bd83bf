import { once } from 'node:events'
import { createInterface } from 'node:readline'

/** A test begins its reason with this if no installation would let it run, as on a kernel without IPv6. */
export const OPTIONAL = 'optional: '
export const TOO_LONG = `${OPTIONAL}too long for CI, so npm run test:deployment runs it`
const COUNTS = /^(\d+) passed, (\d+) failed, (\d+) skipped$/

/**
 * The result of a test command. Every command ends with its skipped tests and `N passed, N failed, N skipped`, which
 * `.ci/run` and the commands that run other commands read.
 */
export class TestSummary {
  passed = 0
  failed = 0
  /** @type {string[]} */
  #skipped = []
  #allowsSkips
  #print

  /** @param {{ allowsSkips?: boolean | undefined, print?: (line: string) => void }} options */
  constructor({ allowsSkips = false, print = console.log }) {
    this.#allowsSkips = allowsSkips
    this.#print = print
  }

  /** The options that give another test command the same rule for skips. */
  get options() {
    return this.#allowsSkips ? ['--allow-skips'] : []
  }

  /** @param {string} name @param {string} [reason] */
  fail(name, reason) {
    this.failed += 1
    this.#print(`FAILED ${name}${reason === undefined ? '' : `: ${reason}`}`)
  }

  /** A test that cannot run fails, unless it is optional or the user allows skips. */
  skip(name, reason) {
    if (this.#allowsSkips || reason.startsWith(OPTIONAL)) this.#skipped.push(`skipped ${name} (${reason})`)
    else this.fail(name, `it cannot run (${reason}), and only --allow-skips would skip it`)
  }

  /** @param {import('./read-tap.mjs').TestResult} result */
  add({ name, outcome, reason }) {
    if (outcome === 'passed') this.passed += 1
    else if (outcome === 'failed') this.fail(name)
    else this.skip(name, reason)
  }

  /**
   * Passes on the output of another test command, and takes over its summary. Returns how many of its tests failed, or
   * undefined if it printed no result.
   *
   * @param {AsyncIterable<string> | Iterable<string>} lines
   * @param {string} [label] goes before the name of each test
   */
  async include(lines, label = '') {
    let failed
    for await (const line of lines) {
      const counts = COUNTS.exec(line)
      const labelled = line.replace(/^(?:passed|failed|FAILED|skipped) /, word => word + label)
      if (counts !== null) {
        failed = Number(counts[2])
        this.passed += Number(counts[1])
        this.failed += failed
      } else if (line.startsWith('skipped ')) this.#skipped.push(labelled)
      else if (!/^\d+ s, \d+ s of CPU$/.test(line)) this.#print(labelled)
    }
    return failed
  }

  /**
   * Includes a test command that has just started. It counts as one failure if it ends badly without reporting one.
   *
   * @param {string} name
   * @param {import('node:child_process').ChildProcess} child its standard output must be a pipe
   * @param {string} [label]
   */
  async includeProcess(name, child, label = '') {
    const ended = once(child, 'exit')
    const failed = await this.include(createInterface({ input: child.stdout }), label)
    const [code, signal] = await ended
    if (failed === undefined) this.fail(label + name, `it ended with ${code ?? signal} and printed no result`)
    else if (code !== 0 && failed === 0) this.fail(label + name, `it ended with ${code ?? signal}`)
  }

  /** Prints the summary, and returns the exit code. */
  finish() {
    if (this.passed + this.failed + this.#skipped.length === 0) this.fail('the whole run', 'it has no test')
    for (const line of this.#skipped.toSorted()) this.#print(line)
    this.#print(`${this.passed} passed, ${this.failed} failed, ${this.#skipped.length} skipped`)
    return this.failed === 0 ? 0 : 1
  }
}
