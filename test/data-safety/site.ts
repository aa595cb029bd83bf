import { appendFileSync, mkdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { request, type TestResponse } from '@waiter/testkit'
import type { Command, Result } from './command.ts'
import { giveToWaiter, PORT } from './host.ts'
import type { SeedPlan } from './plan.ts'

const REQUEST_MS_MAX = 180_000

/** One seed's token, as its owner reaches it, with a record of all that was said. */
export class Site {
  readonly plan: SeedPlan
  readonly token: string
  /** The owner's files, and the application's `$WITNESS`. They are not on Waiter's disk. */
  readonly directory: string
  readonly result
  readonly #command: Command
  readonly #faults = new Set<string>()
  #step = ''
  #steps = 0

  constructor(plan: SeedPlan, parent: string, command: Command) {
    this.plan = plan
    this.token = `seed${plan.seed}`
    this.directory = join(parent, this.token)
    this.result = {
      seed: plan.seed,
      faults: [] as string[],
      transcript: [] as string[],
      counts: {} as Record<string, number>,
    }
    this.#command = command
    mkdirSync(join(this.directory, 'app'), { recursive: true })
    this.addToJournal('')
    for (const name of ['', 'journal']) giveToWaiter(join(this.directory, name))
  }

  begin(step: string): void {
    this.#step = `${++this.#steps}. ${step}`
    this.#record(`  ${this.#step} (${new Date().toISOString().slice(11, 21)})`)
    this.count(step)
  }

  count(name: string): void {
    this.result.counts[name] = (this.result.counts[name] ?? 0) + 1
  }

  note(text: string): void {
    this.#record(text.trimEnd().replace(/^/gm, '      '))
  }

  /** The file shows how far a running seed has come. */
  #record(text: string): void {
    this.result.transcript.push(text)
    appendFileSync(join(this.directory, 'transcript'), `${text}\n`)
  }

  /** A fault that lasts is reported only at its first step. */
  fault(text: string): void {
    if (this.#faults.has(text)) return
    this.#faults.add(text)
    this.result.faults.push(`${this.#step}: ${text}`)
    this.note(`FAULT: ${text}`)
  }

  async waiter(words: readonly string[], input?: Buffer): Promise<Result & { readonly text: string }> {
    const result = await this.#command(words, input)
    const text = result.stderr + (result.stdout.includes(0) ? '' : result.stdout)
    const shown = words.includes('--json') ? result.stderr : text
    this.note(`$ waiter ${words.join(' ')} (exit code ${result.code})\n${shown.replace(/^/gm, '  ')}`)
    // The owner always consents to the end of a tag.
    const consent = /To end the tag, run this first: waiter (.+)/.exec(text)?.[1]
    const isRemoved = consent !== undefined && (await this.waiter(consent.split(' '))).code === 0
    return isRemoved ? await this.waiter(words, input) : { ...result, text }
  }

  async callApi<Answer>(method: string, path: string, body = ''): Promise<Answer> {
    const signal = AbortSignal.timeout(REQUEST_MS_MAX)
    const { status, text } = await request({ port: PORT, method, path: `${path}?token=${this.token}`, body, signal })
    if (status >= 300) throw new Error(`${method} ${path} answered ${status}: ${text}`)
    return JSON.parse(text)
  }

  callApplication(
    action: 'read' | 'write' | 'fill' | 'delete',
    words: readonly string[],
    tag?: string,
  ): Promise<TestResponse> {
    const signal = AbortSignal.timeout(REQUEST_MS_MAX)
    return request({
      port: PORT,
      path: `/${action}?${words.join(',')}`,
      headers: { 'x-waiter-token': tag === undefined ? this.token : `${this.token}---${tag}` },
      signal,
    })
  }

  readJournal(): readonly string[] {
    return readFileSync(join(this.directory, 'journal'), 'utf8').split('\n')
  }

  addToJournal(line: string): void {
    appendFileSync(join(this.directory, 'journal'), `${line}\n`)
  }
}
