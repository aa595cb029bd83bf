import { type ChildProcessByStdio, execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import {
  chownSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statfsSync,
  writeFileSync,
} from 'node:fs'
import { join, relative } from 'node:path'
import type { Readable, Writable } from 'node:stream'
import { computeSpareBytes } from '@waiter/base'
import { waitForLine } from '@waiter/testkit'
import type { GroupPlan } from './plan.ts'

/** Any port is free, because the hosts have their own network namespace. */
export const PORT = 9500
const CLUSTER_PORT = 9190
/** Two hosts share that namespace, so their instances need different ports. */
const SECOND_HOST = { 'scheduler-config': { process: { 'port-range': [11_000, 11_999] } } }
const DISK_MIB = 256
const NOBODY = 65_534
const WORKER = 'dist/keep-worker-main.js'

export function giveToWaiter(path: string): void {
  chownSync(path, NOBODY, NOBODY)
}

/**
 * Shows a checkout and Node at paths that any user can reach, and gives the worker that moves files its crash points.
 * This process must have a mount and a network namespace of its own.
 *
 * @returns the command that runs Waiter
 */
export function install(directory: string, checkout: string, program: string): readonly string[] {
  const [shown, node, worker] = ['checkout', 'bin/node', 'worker.js'].map(name => join(directory, name))
  for (const folder of ['checkout', 'bin', 'cache']) mkdirSync(join(directory, folder), { recursive: true })
  execFileSync('chown', ['-R', `${NOBODY}:${NOBODY}`, join(directory, 'cache')])
  writeFileSync(node!, '')
  execFileSync('mount', ['--bind', process.execPath, node!])
  execFileSync('mount', ['--rbind', checkout, shown!])
  if (existsSync(join(checkout, WORKER))) {
    copyFileSync(join(import.meta.dirname, 'crash-point.mjs'), join(directory, 'crash-point.mjs'))
    writeFileSync(worker!, `import '${directory}/crash-point.mjs'\n${readFileSync(join(checkout, WORKER), 'utf8')}`)
    execFileSync('mount', ['--bind', worker!, join(shown!, WORKER)])
  }
  execFileSync('ip', ['link', 'set', 'lo', 'up'])
  return [node!, join(shown!, relative(checkout, program))]
}

/** A machine with a small disk and one Waiter. The second one joins the first. */
export class Host {
  readonly #directory: string
  readonly #disk: string
  readonly #data: string
  readonly #secret: string
  readonly #command: readonly string[]
  #boot: ChildProcessByStdio<Writable, Readable, null> | undefined

  constructor(parent: string, waiter: readonly string[], plan: GroupPlan, index: number) {
    this.#directory = join(parent, `host-${index + 1}`)
    this.#disk = join(index === 0 ? parent : this.#directory, 'disk')
    const name = plan.hasHiddenDirectory ? '.waiter' : 'waiter-data'
    this.#data = join(this.#disk, name)
    this.#secret = join(parent, 'cluster-secret')
    const config = join(parent, 'second-host.json')
    writeFileSync(config, JSON.stringify(SECOND_HOST))
    const second = `--name other --join 127.0.0.10:${CLUSTER_PORT} --config ${config}`
    const options = [
      `--nodes 1 --workers 1 --port ${PORT + 100 * index} --json`,
      plan.hosts > 1 ? `--advertise 127.0.0.${index + 10} --cluster-port ${CLUSTER_PORT + 100 * index}` : [],
      index > 0 ? second : [],
    ]
    this.#command = [...waiter, 'up', ...options.flat().join(' ').split(' '), '--data-dir', join(parent, 'disk', name)]
    for (const path of [this.#directory, this.#disk]) mkdirSync(path)
    execFileSync('mount', ['-t', 'tmpfs', '-o', `size=${DISK_MIB}m,mode=755`, 'none', this.#disk])
    for (const path of [this.#directory, this.#disk]) giveToWaiter(path)
  }

  /** Starts Waiter, and first boots the machine if it is off. An empty disk gets the cluster's secret, if there is one. */
  async start(): Promise<void> {
    const boot = ['bash', join(import.meta.dirname, 'boot.sh'), this.#directory, ...this.#command]
    this.#boot ??= spawn('unshare', ['--pid', '--kill-child', '--mount-proc', ...boot], {
      cwd: this.#disk,
      env: { ...process.env, AS_NOBODY: 'yes' },
      stdio: ['pipe', 'pipe', 'inherit'],
    })
    const isKnown = existsSync(this.#secret)
    await this.#order(isKnown && !existsSync(this.#data) ? `start --secret-file ${this.#secret}` : 'start', /http:/)
    if (isKnown) return
    copyFileSync(join(this.#data, 'cluster-secret'), this.#secret)
    giveToWaiter(this.#secret)
  }

  /** A crash leaves instances and tasks running. */
  async end(how: 'stop' | 'crash'): Promise<void> {
    await this.#order(how, /^stopped$/)
  }

  async cutPower(): Promise<void> {
    if (this.#boot === undefined) return
    this.#boot.stdin.end()
    await once(this.#boot, 'exit')
    this.#boot = undefined
  }

  /** Empties the disk. Returns an archive of the files that docs/operations/backups.md tells administrators to save. */
  async giveUp(): Promise<string> {
    await this.end('stop')
    await this.cutPower()
    const backup = join(this.#directory, 'app-data.tar')
    mkdirSync(join(this.#data, 'app-data'), { recursive: true })
    giveToWaiter(join(this.#data, 'app-data'))
    execFileSync('tar', ['-C', this.#data, '-cf', backup, 'app-data'])
    for (const name of readdirSync(this.#disk)) rmSync(join(this.#disk, name), { recursive: true })
    return backup
  }

  restore(backup: string): void {
    execFileSync('tar', ['-C', this.#data, '-xf', backup])
  }

  /** @param spareBytes leaves so much, and Waiter's reserve */
  fillDisk(spareBytes?: number): void {
    const bytes = spareBytes === undefined ? DISK_MIB * 2 ** 20 : computeSpareBytes(statfsSync(this.#disk)) - spareBytes
    try {
      writeFileSync(join(this.#disk, 'ballast'), Buffer.alloc(Math.max(bytes, 0)))
      if (spareBytes === undefined) throw new Error('the disk does not fill up')
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOSPC') throw error
    }
  }

  freeDisk(): void {
    rmSync(join(this.#disk, 'ballast'))
  }

  async #order(order: string, answer: RegExp): Promise<void> {
    this.#boot!.stdin.write(`${order}\n`)
    await waitForLine(this.#boot!.stdout, answer)
  }
}
