import { execFile } from 'node:child_process'
import { chmodSync, chownSync, mkdirSync, readdirSync, readFileSync, renameSync, rmdirSync } from 'node:fs'
import { basename, join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import type { Logger } from '@waiter/base'
import { systemClock } from '@waiter/base/node'
import type { UserIdentity } from '../accounts.ts'
import { Cgroup } from '../cgroup.ts'
import { removeWhenEmpty } from '../cgroups.ts'
import { Members } from '../members.ts'
import { isAlive, readBootId, readStat } from '../process-table.ts'
import type { ProcessTree } from '../process-tree.ts'
import { makePassable } from '../state-files.ts'
import { stopTree } from '../stop-tree.ts'

const POLL_MS = 100
/** How long killed processes may take to exit. Only one that is stuck in the kernel takes longer. */
const KILL_MS_MAX = 10_000
/** Root needs no second attempt. Other users cannot empty a read-only directory, such as Go's module cache. */
const REMOVE = 'rm -rf -- "$1" || { [ "$(id -u)" != 0 ] && chmod -R u+rwX -- "$1" && rm -rf -- "$1"; }'

let claimCount = 0

/** The exclusive right to change one release directory, with a place for temporary files. */
export class Claim {
  /** The directory for temporary files. Its existence is the claim. */
  readonly path: string

  constructor(path: string) {
    this.path = path
  }

  /** The value of `WAITER_SANDBOX` in all processes that work under this claim. They are found by it after a crash. */
  get sandbox(): string {
    return join(this.path, 'home')
  }

  /** The file that names the cgroup of these processes. */
  get cgroupFile(): string {
    return join(this.path, 'cgroup')
  }

  /** Creates a temporary directory that only this user can enter. */
  makeDirectory(name: string, owner: UserIdentity | null): string {
    const path = join(this.path, name)
    chmodSync(this.path, 0o711)
    mkdirSync(path, { mode: 0o700 })
    if (owner !== null) chownSync(path, owner.uid, owner.gid)
    return path
  }
}

/**
 * Locks release directories among the control processes of a host, and cleans up after a process that has crashed.
 *
 * A contender creates a directory `claims/NAME.BOOT.PID.START.COUNT` and then lists the folder. It holds the lock if it
 * sees no other claim on the name, and otherwise withdraws. Of two contenders, at least one sees the other.
 */
export class Claims {
  readonly #folder: string
  readonly #trash: string
  readonly #log: Logger
  readonly #bootId = readBootId()
  readonly #self = `${this.#bootId}.${process.pid}.${readStat(process.pid)?.startTicks}`

  constructor(root: string, log: Logger) {
    this.#folder = join(root, 'claims')
    this.#trash = join(root, 'trash')
    this.#log = log
    makePassable(this.#folder)
    mkdirSync(this.#trash, { recursive: true, mode: 0o700 })
  }

  /** Waits for the claim on a name, and holds it during `work`. */
  async hold<T>(name: string, signal: AbortSignal, work: (claim: Claim) => Promise<T>): Promise<T> {
    for (; ; await pause(POLL_MS * (1 + Math.random()))) {
      signal.throwIfAborted()
      const held = await this.holdIfFree(name, work)
      if (held !== undefined) return held.result
    }
  }

  /** Returns undefined without running `work` if somebody else has a claim on the name. */
  async holdIfFree<T>(name: string, work: (claim: Claim) => Promise<T>): Promise<{ result: T } | undefined> {
    const own = `${name}.${this.#self}.${claimCount++}`
    const claim = new Claim(join(this.#folder, own))
    mkdirSync(claim.path, { mode: 0o700 })
    try {
      const others = readdirSync(this.#folder).filter(other => other !== own && other.startsWith(`${name}.`))
      if (others.some(other => this.#isLive(other))) return undefined
      for (const other of others) await this.#clear(other)
      return { result: await work(claim) }
    } finally {
      this.#discard(claim)
    }
  }

  /** Ends the processes and removes the temporary files that crashed control processes have left. */
  async clearAbandoned(): Promise<void> {
    for (const name of readdirSync(this.#trash)) this.#remove(join(this.#trash, name))
    for (const name of readdirSync(this.#folder)) if (!this.#isLive(name)) await this.#clear(name)
  }

  #isLive(claimName: string): boolean {
    const [, bootId, pid, startTicks] = claimName.split('.')
    return bootId === this.#bootId && isAlive(Number(pid), Number(startTicks))
  }

  async #clear(claimName: string): Promise<void> {
    const claim = new Claim(join(this.#folder, claimName))
    const tree = { pid: null, startTicks: null, sandbox: claim.sandbox, cgroup: findCgroup(claim) }
    await killTree({ ...tree, known: new Set() }, new Members(() => null), this.#log)
    this.#discard(claim)
  }

  #discard({ path }: Claim): void {
    try {
      rmdirSync(path)
    } catch {
      this.#moveToTrash(path)
    }
  }

  #moveToTrash(path: string): void {
    const trashed = join(this.#trash, basename(path))
    try {
      renameSync(path, trashed)
      this.#remove(trashed)
    } catch (cause) {
      // The rename fails on a full disk, and if another process has cleared the same abandoned claim.
      if ((cause as NodeJS.ErrnoException).code !== 'ENOENT') this.#remove(path)
    }
  }

  /** Removes a tree in the background. Unlike Node's `rm`, the program cannot be led astray by swapping in a link. */
  #remove(path: string): void {
    execFile('/bin/sh', ['-c', REMOVE, 'sh', path], { env: { PATH: process.env['PATH'] } }, cause => {
      if (cause !== null) this.#log.warn({ path, cause: String(cause) }, 'cannot remove the files of a release')
    })
  }
}

/** Kills all processes of a tree without a grace period, and removes its cgroup. */
export async function killTree(tree: ProcessTree, members: Members, log: Logger): Promise<void> {
  const giveUpAtMs = performance.now() + KILL_MS_MAX
  const isEnded = await stopTree(tree, 0, {
    findMembers: members.of,
    clock: systemClock,
    log,
    exited: new Promise(() => undefined),
    isClosed: () => performance.now() > giveUpAtMs,
  })
  if (!isEnded) log.error({ sandbox: tree.sandbox }, 'some processes of a build survived SIGKILL')
  if (tree.cgroup != null) await removeWhenEmpty(tree.cgroup, log)
}

function findCgroup(claim: Claim): Cgroup | null {
  try {
    return Cgroup.find(readFileSync(claim.cgroupFile, 'utf8'))
  } catch {
    return null // The claim had no cgroup.
  }
}
