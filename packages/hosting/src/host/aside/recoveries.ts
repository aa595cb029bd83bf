import { open, readdir, rm, statfs } from 'node:fs/promises'
import { join } from 'node:path'
import { findDiskShortage, md5 } from '@waiter/base'
import { readChangeMs } from '@waiter/drivers/process-parts'
import { type PrivateIdentity, privateIdentityOf, type ServiceDefinition } from '@waiter/services'
import type { RecoveryOrder, RecoveryState } from '@waiter/services/data'
import type { ReleaseHost } from '../releases/release-host.ts'
import { RecordFolder } from './aside-records.ts'
import { transferFailed } from './downloads.ts'

/** An order that has not begun expires after this time, so that it cannot surprise anybody days later. */
const WAIT_MS_MAX = 15 * 60_000
/** One that a crash has interrupted must be finished, unless its token does not start any more. */
const BEGUN_MS_MAX = 30 * 86_400_000

export interface Recovery extends RecoveryOrder {
  readonly changedAtMs: number
  readonly hasBegun?: boolean
  readonly outcome?: RecoveryState
}

/** The archives that wait on this host to be brought back, with at most one order for each data directory. */
export class Recoveries {
  readonly #host: ReleaseHost
  readonly #folder: string
  readonly #orders: RecordFolder<Recovery>

  constructor(host: ReleaseHost) {
    this.#host = host
    this.#folder = join(host.directories.aside.root, 'recoveries')
    this.#orders = new RecordFolder(this.#folder)
  }

  archiveOf(transfer: string): string {
    return join(this.#folder, `${md5(transfer)}.tar`)
  }

  async receive(transfer: string, offset: number, piece: Buffer): Promise<void> {
    try {
      // The unpacked files will need as much space again.
      const shortage = findDiskShortage(await statfs(this.#folder), offset + 2 * piece.length)
      if (shortage !== undefined) throw new Error(`the disk of the host ${this.#host.hostId} is too full (${shortage})`)
      await using file = await open(this.archiveOf(transfer), 'a', 0o600)
      if ((await file.stat()).size !== offset) throw new Error('the transfer was interrupted')
      await file.appendFile(piece)
    } catch (error) {
      await rm(this.archiveOf(transfer), { force: true })
      throw transferFailed((error as Error).message)
    }
  }

  async order(order: RecoveryOrder): Promise<void> {
    await using archive = await open(this.archiveOf(order.transfer))
    await archive.sync()
    const earlier = this.find(order)
    if (earlier !== undefined && isUnderWay(earlier))
      throw transferFailed('the host is still bringing other files back')
    this.save(order)
  }

  find(identity: PrivateIdentity): Recovery | undefined {
    const found = this.#orders.read(nameOf(identity))
    if (found === undefined) return undefined
    const ageMs = this.#host.clock.wallMs() - found.changedAtMs
    return ageMs < (isUnderWay(found) ? BEGUN_MS_MAX : WAIT_MS_MAX) ? found : undefined
  }

  /** Returns the order that the next instance of a service must carry out. */
  findDue({ core }: ServiceDefinition): Recovery | undefined {
    const identity = privateIdentityOf(core)
    const order = identity && this.find(identity)
    return order?.outcome === undefined ? order : undefined
  }

  save(recovery: Omit<Recovery, 'changedAtMs'>): void {
    this.#orders.write(nameOf(recovery), { ...recovery, changedAtMs: this.#host.clock.wallMs() })
  }

  async removeStale(): Promise<void> {
    const needed = new Set<string>()
    for (const order of await this.#orders.all())
      if (this.find(order) === undefined) this.#orders.remove(nameOf(order))
      else needed.add(this.archiveOf(order.transfer))
    for (const path of (await readdir(this.#folder)).map(name => join(this.#folder, name)))
      if (path.endsWith('.tar') && !needed.has(path) && Date.now() - readChangeMs(path) > WAIT_MS_MAX)
        await rm(path, { force: true })
  }
}

function isUnderWay({ hasBegun, outcome }: Recovery): boolean {
  return hasBegun === true && outcome === undefined
}

function nameOf({ token, owner }: PrivateIdentity): string {
  return md5(JSON.stringify([token, owner]))
}
