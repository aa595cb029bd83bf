import { existsSync } from 'node:fs'
import { basename } from 'node:path'
import { alignPause, sleep, WaiterError } from '@waiter/base'
import {
  type AsideEntry,
  type AsideScope,
  type HostAsideCalls,
  liesIn,
  type RecoveryOrder,
  type RecoveryState,
} from '@waiter/services/data'
import type { DiskPlace } from '../disk/disk-users.ts'
import type { FileNotes } from '../kept/file-notes.ts'
import { surveyInPlace } from '../kept/fixed-label.ts'
import type { ReleaseHost } from '../releases/release-host.ts'
import { nameTenant } from '../releases/release-place.ts'
import type { Origin } from './aside-records.ts'
import { AsideUpkeep } from './aside-upkeep.ts'
import { Downloads } from './downloads.ts'
import { Recoveries } from './recoveries.ts'
import { isEmpty, knownPathOf, summarize, survey } from './survey.ts'
import { packFiles } from './tar.ts'

const CHECK_EVERY_MS = 5_000

/** Answers the routers' calls for written files, in the control process that has the host's scheduler. */
export class HostAside implements HostAsideCalls {
  readonly upkeep: AsideUpkeep
  readonly #host: ReleaseHost
  readonly #downloads: Downloads
  readonly #recoveries: Recoveries

  /** @param dataDir the directory of the host's scheduler */
  constructor(host: ReleaseHost, dataDir: string, notes: FileNotes) {
    this.upkeep = new AsideUpkeep({ ...host, aside: host.directories.aside, dataDir, notes })
    this.#host = host
    this.#downloads = new Downloads(host.clock)
    this.#recoveries = new Recoveries(host)
  }

  async run(stopped: AbortSignal): Promise<void> {
    const { clock, log } = this.#host
    while (!stopped.aborted) {
      try {
        await this.upkeep.check()
        await this.#recoveries.removeStale()
        await this.upkeep.publish()
      } catch (error) {
        log.info({ cause: String(error) }, 'cannot check the files that were set aside; retrying')
      }
      await sleep(clock, alignPause(clock, CHECK_EVERY_MS), stopped)
    }
  }

  listPlaces(): readonly DiskPlace[] {
    return this.upkeep.list().map(({ id, token, service, content }) => ({
      kind: content?.hasData ? 'temporary-files' : 'ended-instances',
      name: token ?? service,
      path: this.#host.directories.aside.pathOf(id),
    }))
  }

  async listAside(token: string, users: readonly string[], scope?: AsideScope): Promise<readonly AsideEntry[]> {
    const { directories } = this.#host
    const tenants = users.map(user => nameTenant(token, user))
    const isMeant = (one: Origin): boolean =>
      one.token === undefined ? one.service === token || tenants.includes(one.tenant ?? '') : one.token === token
    // Waiter 0.4.0 wrote no labels.
    for (const path of tenants.flatMap(tenant => directories.listOf(tenant)).map(name => directories.pathOf(name)))
      if (existsSync(path) && directories.aside.findLabel(path) === undefined)
        directories.aside.label(path, directories.originOf(basename(path)))
    const entries = new Map<string, AsideEntry>()
    for (const label of (await directories.aside.labels.all()).filter(isMeant)) {
      const found = await surveyInPlace(label, scope)
      if (!isEmpty(found))
        entries.set(label.id, { ...describe(label), state: 'in-place', content: summarize(found, label) })
    }
    // This comes second, so that a directory which moves meanwhile is not missed.
    await this.upkeep.check()
    for (const record of this.upkeep.list().filter(isMeant)) {
      const { id, isDropped, setAsideAtMs, content } = record
      const state = isDropped ? 'dropped' : 'set-aside'
      entries.set(id, { ...describe(record), state, setAsideAtMs, content: content! })
    }
    return [...entries.values()]
  }

  async packAside(id: string, paths: readonly string[]): Promise<string> {
    const { aside } = this.#host.directories
    const label = (await aside.labels.all()).find(one => one.id === id)
    await this.upkeep.check()
    const record = this.upkeep.list().find(one => one.id === id && !one.isDropped)
    const origin = record === undefined ? label : { ...record, directory: aside.pathOf(id) }
    if (origin === undefined) throw noFiles(`The host no longer has the files of ${id}.`)
    const all = await (record === undefined ? surveyInPlace(origin) : survey(origin.directory, origin))
    const isWanted = (path: string): boolean =>
      paths.some(one => liesIn(path, one) || path === `${one}-wal` || path === `${one}-journal`)
    const written = all.written.filter(({ path }) => isWanted(knownPathOf(path)))
    const found = paths.length === 0 ? all : { ...all, written, isComplete: true }
    if (isEmpty(found)) throw noFiles(`${id} has no files at ${paths.join(', ') || 'all'}.`)
    const archive = await packFiles(origin.directory, found)
    archive.once('end', () => void this.upkeep.acknowledge(origin).catch(() => undefined))
    return this.#downloads.add(archive)
  }

  async readAside(transfer: string, offset: number): Promise<string> {
    return (await this.#downloads.read(transfer, offset)).toString('base64')
  }

  receiveAside(transfer: string, offset: number, piece: string): Promise<void> {
    return this.#recoveries.receive(transfer, offset, Buffer.from(piece, 'base64'))
  }

  orderRecovery(order: RecoveryOrder): Promise<void> {
    return this.#recoveries.order(order)
  }

  async findRecovery(token: string, owner: string, transfer: string): Promise<RecoveryState> {
    const found = this.#recoveries.find({ token, owner })
    if (found?.transfer !== transfer)
      return { state: 'failed', message: 'the order has expired, or a later one has replaced it' }
    return found.outcome ?? { state: 'waiting' }
  }
}

function describe(origin: Origin & { readonly id: string }): Omit<AsideEntry, 'state' | 'content'> {
  const { id, place, token, owner, user, service, version, release, startedAtMs, own, isPinned } = origin
  const writer = { token, owner, user, service, version, release }
  return { id, place, ...writer, startedAtMs: startedAtMs || own?.toMs, ...(isPinned && { isPinned }) }
}

function noFiles(message: string): WaiterError {
  return new WaiterError(message, { code: 'WTR_NOT_RECOVERED', status: 404 })
}
