import { chmodSync, chownSync, mkdirSync, readdirSync, renameSync, rmdirSync } from 'node:fs'
import { basename, join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import type { Logger } from '@waiter/base'
import { type ReserveShare, withReserve } from '@waiter/base/node'
import {
  endTree,
  isAlive,
  Members,
  makePassable,
  readBootId,
  readStat,
  removeTree,
  type UserIdentity,
} from '@waiter/drivers/process-parts'

const POLL_MS = 100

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
      const held = await this.holdIfFree(name, work, 'half')
      if (held !== undefined) return held.result
    }
  }

  /**
   * Returns undefined without running `work` if somebody else has a claim on the name.
   *
   * @param reserve provides the disk block for a claim that frees space, even if starts are refused
   */
  async holdIfFree<T>(
    name: string,
    work: (claim: Claim) => Promise<T>,
    reserve: ReserveShare = 'all',
  ): Promise<{ result: T } | undefined> {
    const own = `${name}.${this.#self}.${claimCount++}`
    const claim = new Claim(join(this.#folder, own))
    withReserve(reserve, () => mkdirSync(claim.path, { mode: 0o700 }))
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
    for (const name of readdirSync(this.#trash)) removeTree(join(this.#trash, name), this.#log)
    for (const name of readdirSync(this.#folder)) if (!this.#isLive(name)) await this.#clear(name)
  }

  #isLive(claimName: string): boolean {
    const [, bootId, pid, startTicks] = claimName.split('.')
    return bootId === this.#bootId && isAlive(Number(pid), Number(startTicks))
  }

  async #clear(claimName: string): Promise<void> {
    const claim = new Claim(join(this.#folder, claimName))
    const tree = { pid: null, startTicks: null, sandbox: claim.sandbox, cgroup: null }
    await endTree({ ...tree, known: new Set() }, new Members(() => null), this.#log)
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
      removeTree(trashed, this.#log)
    } catch (cause) {
      // The rename fails on a full disk, and if another process has cleared the same abandoned claim.
      if ((cause as NodeJS.ErrnoException).code !== 'ENOENT') removeTree(path, this.#log)
    }
  }
}
