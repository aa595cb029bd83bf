/** The owner of an application, who works with Waiter's command in the application's folder. */
import { execFile } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { eventually } from '@waiter/testkit'
import { parse, stringify } from 'yaml'
import type { Settings } from '../list.ts'
import { Audience } from './audience.ts'
import type { Entry } from './entry.ts'
import { hostOf, type Server } from './server.ts'
import { type Operations, ReportedError, UnreportedError, type Visitors } from './stages.ts'

interface Service {
  readonly 'effective-parameters': Settings
  readonly instances: { readonly 'active-instances': readonly { readonly id: string; readonly 'healthy?': boolean }[] }
}

const SECRET = 'BENCHMARK_SECRET'
const OUTPUT_BYTES_MAX = 64 * 1024 * 1024

export class Owner implements Operations {
  readonly #entry: Entry
  readonly #server: Server
  readonly #shell: { readonly cwd: string; readonly env: NodeJS.ProcessEnv }
  readonly #host: string
  #transcript = ''
  #isPrepared = false
  #firstRelease: unknown

  constructor(entry: Entry, server: Server, folder: string, environment: NodeJS.ProcessEnv) {
    this.#entry = entry
    this.#server = server
    this.#shell = { cwd: folder, env: environment }
    this.#host = hostOf(entry.name)
  }

  get isWarned(): boolean {
    return findKeepCommand(this.#transcript) !== undefined || /\bwrite keep: /i.test(this.#transcript)
  }

  async deploy(): Promise<string> {
    const { name, settings, secrets = {} } = this.#entry
    if (!this.#isPrepared) {
      this.#isPrepared = true
      this.#addSettings(settings)
      for (const [key, value] of Object.entries(secrets))
        await this.#run(['waiter', 'secrets', 'set', name, key, '--create'], value.replaceAll('{host}', this.#host))
    }
    const access = this.#entry.private ? [] : ['--public']
    return await this.#run(['waiter', 'deploy', '--name', name, '--host', this.#host, ...access])
  }

  async followAdvice(): Promise<void> {
    // The advice must work in the state that the first deployment leaves, even if that deployment fails.
    await this.deploy().catch(() => {})
    this.#addSettings(this.#entry.advice)
    for (const line of this.#entry['advice-commands'] ?? []) await this.#run(['sh', '-c', line])
  }

  async setUp(): Promise<Visitors> {
    const { setup = [], printed = '' } = this.#entry
    for (const line of setup) await this.#run(['sh', '-c', line])
    const found = new RegExp(printed).exec(this.#transcript)
    if (found === null) throw new Error(`No command has printed ${printed}.`)
    await this.#wake()
    const key = this.#entry.private ? this.#server.key : undefined
    return new Audience(this.#entry, new URL(`https://${this.#host}`), {
      key,
      values: Object.entries(found.groups ?? {}),
    })
  }

  async keepFiles(): Promise<boolean> {
    const command = findKeepCommand(await this.#status())
    if (command !== undefined) await this.#run(['waiter', ...command])
    return command !== undefined
  }

  async scaleOut(use: (instances: number) => Promise<void>): Promise<void> {
    const { path, parameters } = await this.#wake()
    if (parameters['single-instance'] === true || parameters['max-instances'] === 1) return await use(1)
    // Twenty clients do not fill an instance, so by default all their requests could go to the older one.
    await this.#server.call('POST', `${path}/override`, { 'min-instances': 2, 'load-balancing': 'round-robin' })
    try {
      const answering = new Set<string>()
      const haveTwoAnswered = async () => {
        const { instances } = await this.#server.call<Service>('GET', path)
        if (instances['active-instances'].filter(each => each['healthy?']).length < 2) return undefined
        return answering.add((await this.#wake()).instance).size > 1 || undefined
      }
      await eventually(haveTwoAnswered, 'a second instance', { everyMs: 300 }).catch(async () => {
        throw new ReportedError('No second instance answers.', await this.#status())
      })
      await use(2)
    } finally {
      await this.#server.call('DELETE', `${path}/override`)
    }
  }

  async changeSecret(): Promise<void> {
    const set = () => this.#run(['waiter', 'secrets', 'set', this.#entry.name, SECRET], randomUUID())
    // A token's first secret makes a new version. Only a later change replaces the instances of the same version.
    await set()
    const { instanceIds } = await this.#wake()
    await set()
    if (instanceIds.includes((await this.#wake()).instance))
      throw new UnreportedError('An instance with the old secret still answers new visitors.')
  }

  async changeCode(): Promise<void> {
    this.#firstRelease = await this.#findRelease()
    writeFileSync(join(this.#shell.cwd, 'second-deployment'), 'This file makes a new release.\n')
    await this.deploy()
    if ((await this.#findRelease()) === this.#firstRelease) throw new UnreportedError('The old release still answers.')
  }

  async rollBack(): Promise<void> {
    await this.#run(['waiter', 'rollback', this.#entry.name, '--wait'])
    await this.#requireFirstRelease()
  }

  async reboot(): Promise<void> {
    await this.#server.boot()
    await this.#requireFirstRelease()
  }

  async #requireFirstRelease(): Promise<void> {
    if ((await this.#findRelease()) !== this.#firstRelease)
      throw new UnreportedError('Another release than the first answers.')
  }

  async #findRelease(): Promise<unknown> {
    return (await this.#wake()).parameters['release']
  }

  /** Sends a request to the application, and finds out which instance of which service answers. */
  async #wake() {
    const { status, headers, text } = await this.#server.request({
      host: this.#host,
      headers: { 'x-waiter-debug': 'true' },
    })
    const instance = headers['x-waiter-backend-id']
    if (typeof instance !== 'string') throw new UnreportedError(`No instance answers. The status is ${status}: ${text}`)
    const path = `/apps/${headers['x-waiter-service-id']}`
    const service = await this.#server.call<Service>('GET', `${path}?effective-parameters=true`)
    const instanceIds = service.instances['active-instances'].map(({ id }) => id)
    return { path, instance, instanceIds, parameters: service['effective-parameters'] }
  }

  /** The output is of use even if the exit code says that the service is in trouble. */
  #status(): Promise<string> {
    return this.#run(['waiter', 'status', this.#entry.name]).catch((error: ReportedError) => error.output)
  }

  #addSettings(settings: Settings | undefined): void {
    if (settings === undefined) return
    const file = join(this.#shell.cwd, 'waiter-app.yaml')
    const old = existsSync(file) ? parse(readFileSync(file, 'utf8')) : undefined
    const added = JSON.parse(JSON.stringify(settings).replaceAll('{host}', this.#host))
    writeFileSync(file, stringify({ ...old, ...added, ...(added.env && { env: { ...old?.env, ...added.env } }) }))
  }

  /** The time limit of the whole try also ends a command that hangs. */
  #run(words: readonly [string, ...string[]], input = ''): Promise<string> {
    const [program, ...args] = words
    console.error(`$ ${words.join(' ')}`)
    return new Promise((resolve, reject) => {
      const child = execFile(
        program,
        args,
        { ...this.#shell, maxBuffer: OUTPUT_BYTES_MAX },
        (error, stdout, stderr) => {
          this.#transcript += stderr + stdout
          if (error === null) resolve(stderr + stdout)
          else reject(new ReportedError(`${words.join(' ')} failed:`, stderr + stdout))
        },
      )
      for (const stream of [child.stdout, child.stderr]) stream?.pipe(process.stderr, { end: false })
      // A command need not read its input.
      child.stdin?.on('error', () => {}).end(input)
    })
  }

  /** Logs what Waiter and the application say after a failure. */
  async investigate(): Promise<void> {
    await this.#status()
    await this.#run(['waiter', 'logs', this.#entry.name]).catch(() => {})
  }
}

/** Finds the command that keeps an application's files in Waiter's output. @returns its arguments */
function findKeepCommand(output: string): readonly string[] | undefined {
  // A long command continues after a backslash.
  const words = /\bwaiter (data keep .*)$/m.exec(output.replaceAll('\\\n', ''))?.[1]?.match(/'[^']*'|\S+/g)
  return words?.map(word => word.replaceAll("'", ''))
}
