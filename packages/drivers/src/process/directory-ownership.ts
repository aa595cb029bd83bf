import { randomUUID } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { attempt, type Term } from '@waiter/base'
import { replaceFile } from '@waiter/base/node'
import { type Fence, schedulerError } from '@waiter/schedulers'
import { parseJson } from '../parse-json.ts'
import { STATE_FILE } from './state-files.ts'

/** No node can lead without these files. */
const GUARD_FILE = { ...STATE_FILE, reserve: 'all' } as const

/**
 * Decides which scheduler may use a data directory.
 *
 * Two guards are stored on disk, so they also hold between Waiters on one machine. The *owner* is the scheduler with
 * the highest term, and among equals the last to open the directory. Any other scheduler notices that before its next
 * action, and stops. The *fence* is the highest leadership term that has acted, and lower terms are rejected.
 */
export class DirectoryOwnership {
  readonly #ownerPath: string
  readonly #fencePath: string
  readonly #nonce = randomUUID()
  readonly #term: Term

  /**
   * Takes the directory over.
   *
   * @param fence the new owner's term; without it terms are not checked
   * @throws WaiterError `WTR_FENCED` when a higher term has acted before
   */
  constructor(dataDir: string, fence?: Fence) {
    this.#ownerPath = join(dataDir, 'owner.json')
    this.#fencePath = join(dataDir, 'fence.json')
    this.#term = fence?.term ?? 0
    if (fence !== undefined) this.checkFence(fence)
    this.#take()
  }

  /** False once another scheduler object has opened the directory. */
  isOwner(): boolean {
    const owner = readFields(this.#ownerPath)
    if (owner === undefined || owner.nonce === this.#nonce) return true
    // If the owner file names an older term, take the directory back. That scheduler passed its term check before we
    // opened the directory, but was delayed and overwrote the owner file after us.
    const isOlder = typeof owner.term === 'number' && owner.term < this.#term
    if (isOlder) this.#take()
    return isOlder
  }

  #take(): void {
    const owner = { nonce: this.#nonce, pid: process.pid, term: this.#term }
    replaceFile(this.#ownerPath, JSON.stringify(owner), GUARD_FILE)
  }

  /**
   * Durably records this term, or rejects it.
   *
   * @throws WaiterError `WTR_FENCED` when a higher term has acted before
   */
  checkFence(fence: Fence): void {
    const stored = readFields(this.#fencePath)?.term
    const highest = typeof stored === 'number' ? stored : 0
    if (fence.term < highest) {
      throw schedulerError(
        'WTR_FENCED',
        `A leader of term ${highest} has acted already; this order of term ${fence.term} comes from a deposed one.`,
      )
    }
    if (fence.term > highest)
      replaceFile(this.#fencePath, JSON.stringify({ term: fence.term }), { ...GUARD_FILE, isDurable: true })
  }
}

interface GuardFields {
  readonly nonce?: unknown
  readonly term?: unknown
}

/**
 * Reads a guard file. Returns undefined if it is missing or unreadable, which must not prevent services from starting.
 */
function readFields(path: string): GuardFields | undefined {
  const value = attempt(() => parseJson(readFileSync(path, 'utf8')))
  return typeof value === 'object' && value !== null ? value : undefined
}
