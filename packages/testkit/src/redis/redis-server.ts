import { type ChildProcess, execFile, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { waitForLine } from '../wait.ts'
import { freePort } from '../waiter/free-port.ts'
import { type Guard, startGuard } from '../waiter/guard.ts'

const REPLY_BYTES_MAX = 256 * 2 ** 20

/** Returns the reason why Redis tests cannot run, or false if they can. */
export function missingRedis(): string | false {
  return spawnSync('redis-server', ['--version']).status !== 0 && 'not installed: redis-server'
}

export interface RedisServerOptions {
  /** Lines of `redis.conf`. Without any, the server saves only on `SAVE`. */
  readonly config?: readonly string[]
  readonly password?: string | undefined
  readonly isSentinel?: boolean
}

/** Runs the `redis-server` on the PATH, on a port of 127.0.0.1 and in its own temporary directory. */
export class RedisServer {
  readonly address: { readonly host: string; readonly port: number }
  readonly #directory = mkdtempSync(join(tmpdir(), 'waiter-redis-'))
  readonly #configFile = join(this.#directory, 'redis.conf')
  readonly #guard: Guard = startGuard(this.#directory, true)
  readonly #options: RedisServerOptions
  #child: ChildProcess | undefined

  private constructor(port: number, options: RedisServerOptions) {
    this.address = { host: '127.0.0.1', port }
    this.#options = options
    const { config = [], password } = options
    // Redis must not change its process title, because the cleanup guard finds the process by its command line.
    const lines = ['bind 127.0.0.1', `port ${port}`, `dir "${this.#directory}"`, 'save ""', 'set-proc-title no']
    if (password !== undefined) lines.push(`requirepass ${password}`)
    writeFileSync(this.#configFile, [...lines, ...config, ''].join('\n'))
  }

  static async start(options: RedisServerOptions = {}): Promise<RedisServer> {
    const server = new RedisServer(await freePort(), options)
    await server.restart()
    return server
  }

  /** Kills the server if it is running, and restarts it from its data on disk. */
  async restart(): Promise<void> {
    await this.kill()
    const mode = this.#options.isSentinel === true ? ['--sentinel'] : []
    const child = spawn('redis-server', [this.#configFile, ...mode], { stdio: ['ignore', 'pipe', 'inherit'] })
    this.#child = child
    await waitForLine(child.stdout, /Ready to accept connections|\+monitor /)
    child.stdout.resume()
  }

  async kill(): Promise<void> {
    if (this.#child?.kill('SIGKILL')) await once(this.#child, 'exit')
  }

  pause(): void {
    this.#child?.kill('SIGSTOP')
  }

  resume(): void {
    this.#child?.kill('SIGCONT')
  }

  /** Runs a command with `redis-cli`, and returns what it prints. */
  async call(...command: readonly (string | number)[]): Promise<string> {
    const args = ['-h', this.address.host, '-p', this.address.port, ...command].map(String)
    const env = { ...process.env, REDISCLI_AUTH: this.#options.password }
    return (await promisify(execFile)('redis-cli', args, { env, maxBuffer: REPLY_BYTES_MAX })).stdout.trim()
  }

  /** Stops the server and removes its files. */
  async stop(): Promise<void> {
    await this.kill()
    this.#guard.dismiss()
    rmSync(this.#directory, { recursive: true, force: true, maxRetries: 5 })
  }
}
