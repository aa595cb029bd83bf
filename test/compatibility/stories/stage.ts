// The hosts on which a story plays, and the command of the release that they run.
import { execFile } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { eventually, type StartedWaiter } from '@waiter/testkit'
import type { Test } from 'tap'
import type { Run } from '../../../packages/cli/test/support/command-line.ts'
import { createFolder } from '../../../packages/cli/test/support/folders.ts'
import { type Release, ROOT, unpackPrograms } from '../../support/released.ts'
import { createHosts } from '../../support/several-hosts.ts'

export type Programs = Release | 'main'

const COMMAND_MS_MAX = 180_000
/** Runs a program in a mount namespace of its own, in which the file that follows is the machine's boot id. */
const WITH_BOOT_ID = [
  'unshare',
  '--mount',
  'sh',
  '-c',
  'mount -n --bind "$0" /proc/sys/kernel/random/boot_id && exec "$@"',
]

export class Stage {
  /** The owner's working directory and home. */
  readonly folder: string
  readonly #hosts: ReturnType<typeof createHosts>
  readonly #names: readonly string[]
  #programs: Programs
  #wrapper: readonly string[] = []
  #running: StartedWaiter[] = []

  constructor(t: Test, programs: Programs, hostCount: number) {
    this.folder = createFolder(t, {})
    this.#hosts = createHosts(t)
    this.#names = ['a', 'b'].slice(0, hostCount)
    this.#programs = programs
  }

  /** The host to which the owner and the visitors talk. */
  get waiter(): StartedWaiter {
    return this.#running[0]!
  }

  async start(): Promise<void> {
    for (const name of this.#names) this.#running.push(await this.#startHost(name, this.#running.slice(0, 1)))
    await this.#untilInContact()
  }

  /** Stops all hosts in order, and starts them with another boot id. */
  async reboot(): Promise<void> {
    const file = join(this.folder, randomUUID())
    writeFileSync(file, `${randomUUID()}\n`)
    this.#wrapper = [...WITH_BOOT_ID, file]
    await this.#restart()
  }

  /** Replaces the programs of the hosts and the owner's command. */
  async upgrade(programs: Programs): Promise<void> {
    this.#programs = programs
    await this.#restart()
  }

  run(args: readonly string[]): Promise<Run> {
    const root = this.#programs === 'main' ? ROOT : unpackPrograms(this.#programs).path
    const words = [join(root, 'packages/cli/bin/waiter.mjs'), '--url', this.waiter.url, ...args]
    const options = { cwd: this.folder, env: { PATH: process.env['PATH'], HOME: this.folder }, timeout: COMMAND_MS_MAX }
    return new Promise(resolve => {
      const child = execFile(process.execPath, words, options, (error, stdout, stderr) =>
        resolve({ code: error === null ? 0 : Number(error.code ?? -1), stdout, stderr }),
      )
      child.stdin?.end()
    })
  }

  async stop(): Promise<void> {
    for (const waiter of this.#running.splice(0).reverse()) await waiter.stop()
  }

  async #restart(): Promise<void> {
    await this.stop()
    this.#running = await Promise.all(this.#names.map(name => this.#startHost(name, [])))
    await this.#untilInContact()
  }

  #startHost(name: string, seeds: readonly StartedWaiter[]): Promise<StartedWaiter> {
    const release = this.#programs === 'main' ? {} : unpackPrograms(this.#programs).options
    return this.#hosts.start(name, seeds, [], { ...release, wrapper: this.#wrapper })
  }

  async #untilInContact(): Promise<void> {
    await eventually(async () => {
      const { hosts = [] } = await this.waiter.api('/cluster/members').catch(() => ({}))
      return (
        hosts.filter(({ contact }: { contact: string }) => contact === 'up').length === this.#names.length || undefined
      )
    }, 'the leader to reach all hosts')
  }
}
