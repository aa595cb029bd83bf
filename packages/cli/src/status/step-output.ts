import { StringDecoder } from 'node:string_decoder'
import { printable } from '@waiter/base'
import type { StepReport } from '@waiter/status'
import { ignoreWaiterError } from '../errors.ts'
import type { WaiterApi } from '../http/waiter-api.ts'
import { splitLines } from '../output/split-lines.ts'
import { ask } from './status-api.ts'

/** The limit on the calls of one `read`, so that an endless output does not keep the caller from its own work. */
const PIECES_MAX = 64
/** A longer line is printed in parts. */
const LINE_CHARS_MAX = 16_384

/** A token, and the tag or id of one of its versions. The default is the latest version. */
export interface TokenVersion {
  readonly token: string
  readonly version?: string | undefined
}

/** Prints the output of a token's release step in whole lines, each of them once. */
export class StepOutput {
  readonly #api: WaiterApi
  readonly #of: TokenVersion
  readonly #print: (line: string) => void
  readonly #decoder = new StringDecoder()
  readonly #lines = splitLines(LINE_CHARS_MAX, line => this.#print(line))
  #task: string | undefined
  #from = 0

  constructor(api: WaiterApi, of: TokenVersion, print: (line: string) => void) {
    this.#api = api
    this.#of = of
    this.#print = line => print(printable(line.trimEnd()))
  }

  /** Prints what is new. @returns the state of the step */
  async read(): Promise<StepReport> {
    for (let pieces = 1; ; pieces++) {
      const query = { ...this.#of, task: this.#task, from: String(this.#from) }
      const { output, next, skipped, ...step } = await ask(this.#api, 'GET /token-release-step', query)
      if (step.task !== this.#task) this.end()
      this.#task = step.task
      this.#from = next
      if (skipped > 0) this.#print(`(${skipped} bytes are left out)`)
      this.#lines.write(this.#decoder.write(Buffer.from(output, 'base64')))
      if (output === '' || pieces === PIECES_MAX) return step
    }
  }

  /** Like `read`, for a caller whose result does not depend on the output. */
  async tryToRead(): Promise<StepReport | undefined> {
    return await this.read().catch(ignoreWaiterError)
  }

  /** Prints a last line that lacks its line break. */
  end(): void {
    this.#lines.write(this.#decoder.end())
    this.#lines.end()
  }
}
