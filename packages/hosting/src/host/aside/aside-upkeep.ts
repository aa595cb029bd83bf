import { existsSync } from 'node:fs'
import { readdir, statfs } from 'node:fs/promises'
import { join } from 'node:path'
import { NO_COPY } from '@waiter/applications'
import { computeSpareBytes, type MeasureDisk } from '@waiter/base'
import { removeTreeNow, removeUsersDirectory } from '@waiter/drivers/process-parts'
import { ASIDE_KEPT_MS, liesIn } from '@waiter/services/data'
import type { FileNotes } from '../kept/file-notes.ts'
import type { ReleaseHost } from '../releases/release-host.ts'
import { TaskRecords } from '../tasks/task-records.ts'
import { chooseLosses, isCache, type Loss, OWNER_ENTRIES_MAX } from './aside-limits.ts'
import { AsideNews } from './aside-news.ts'
import type { AsideRecord } from './aside-records.ts'
import type { SetAside } from './set-aside.ts'
import { isEmpty, prune, summarize, survey } from './survey.ts'

export interface AsideUpkeepOptions extends Pick<ReleaseHost, 'hostId' | 'clock' | 'log'> {
  readonly aside: SetAside
  readonly notes: Pick<FileNotes, 'peekKeep' | 'find' | 'update'>
  /** The directory of the host's scheduler. */
  readonly dataDir: string
  readonly measureDisk?: MeasureDisk
}

/**
 * Examines what was set aside, and removes what is too old or too much. It does one thing at a time, and only the control
 * process with the host's scheduler has one.
 */
export class AsideUpkeep {
  readonly #options: AsideUpkeepOptions
  readonly #news: AsideNews
  /** The examined records, which nobody else changes. */
  readonly #records = new Map<string, AsideRecord>()
  #shortSinceMs: number | undefined
  #work: Promise<unknown> = Promise.resolve()

  constructor(options: AsideUpkeepOptions) {
    this.#options = options
    this.#news = new AsideNews(options.hostId, options.notes)
  }

  /** Lists the entries as of the last check. */
  list(): readonly AsideRecord[] {
    return [...this.#records.values()]
  }

  check(): Promise<void> {
    return this.#enqueue(async () => {
      const { aside, clock, measureDisk = statfs } = this.#options
      for (const record of listEarlierHomes(this.list())) await this.#try(record.id, () => this.#dropCaches(record))
      const held = this.list().flatMap(record =>
        record.isDropped ? [] : { ...record, ...record.content!, owner: ownerOf(record) },
      )
      const [disk, nowMs] = [await measureDisk(aside.root), clock.nowMs()]
      this.#shortSinceMs = computeSpareBytes(disk) < 0 ? (this.#shortSinceMs ?? nowMs) : undefined
      for (const [id, loss] of chooseLosses(held, disk, nowMs - (this.#shortSinceMs ?? nowMs)))
        await this.#try(id, () => this.#drop(this.#records.get(id)!, loss))
      const dropped = this.list().filter(({ isDropped }) => isDropped)
      for (const own of Map.groupBy(dropped.sort(byWorth), ownerOf).values())
        for (const { id } of own.slice(0, -OWNER_ENTRIES_MAX)) await this.#remove(id)
    })
  }

  /** Tells the cluster of the files that a notice should name. */
  publish(): Promise<void> {
    return this.#news.publish(this.list())
  }

  /** Drops the entries that have no data. */
  free(): Promise<void> {
    return this.#enqueue(async () => {
      for (const record of this.list())
        if (!record.isDropped && !record.content?.hasData) await this.#drop(record, 'all')
    })
  }

  /** Removes all entries of a token or service. @returns how many had files */
  discard(name: string): Promise<number> {
    return this.#enqueue(async () => {
      const meant = this.list().filter(({ token, service }) => name === token || name === service)
      for (const { id } of meant) await this.#remove(id)
      return meant.filter(({ isDropped }) => !isDropped).length
    })
  }

  /** Ends the notice for a user who has fetched files, and has therefore seen the list. */
  acknowledge({ token, owner }: Pick<AsideRecord, 'token' | 'owner'>): Promise<void> {
    return this.#enqueue(async () => {
      for (const one of this.list())
        if (one.isNews && one.token === token && one.owner === owner) this.#save({ ...one, isNews: false })
    })
  }

  #enqueue<Result>(work: () => Promise<Result>): Promise<Result> {
    const done = this.#work.then(() => this.#catchUp()).then(work)
    this.#work = done.catch(() => undefined)
    return done
  }

  async #catchUp(): Promise<void> {
    const { aside, clock } = this.#options
    await this.#takeTaskHomes()
    for (const id of aside.records.names())
      await this.#try(id, async () => {
        const record = this.#records.get(id) ?? aside.records.read(id)
        if (record === undefined) return
        if (clock.wallMs() - record.setAsideAtMs > ASIDE_KEPT_MS) await this.#remove(id)
        else if (!this.#records.has(id)) await this.#examine(record)
      })
  }

  /** A task may end while no control process runs, so its keeper leaves a HOME that has a label. */
  async #takeTaskHomes(): Promise<void> {
    const { aside, dataDir, log } = this.#options
    for (const id of await readdir(join(dataDir, 'task-homes')).catch(() => []))
      await this.#try(id, async () => {
        const [home, tasks] = [join(dataDir, 'task-homes', id), new TaskRecords(join(dataDir, 'tasks'))]
        if (aside.findLabel(home) === undefined || (existsSync(tasks.pathOf(id)) && !tasks.isFinished(id))) return
        await aside.take(home)
        await removeUsersDirectory(home, log)
      })
  }

  async #examine(record: AsideRecord): Promise<void> {
    const { aside, notes, log } = this.#options
    const { id, token } = record
    const path = aside.pathOf(id)
    if (record.isDropped && existsSync(path)) await removeTreeNow(path)
    if (record.content !== undefined) return void this.#records.set(id, record)
    // The files are still on their way.
    if (!existsSync(path)) return
    // The owner may since have taken `keep: []` back, as to keep these very files.
    const kept = token === undefined ? [] : notes.peekKeep(token)
    if (record.isUnwanted && kept?.length === 0) return await this.#remove(id)
    const found = await survey(path, record)
    if (isEmpty(found)) return await this.#remove(id)
    const summary = summarize(found, record)
    const content = { ...summary, keep: record.keep ?? summary.keep }
    // Only the files of the release show which directories have code, so this must outlast a crash while they go.
    if (found.others.length > 0) aside.records.write(id, { ...record, keep: content.keep })
    await prune(path, found.others)
    // The owner has chosen the first copy of a path that is kept by now, unless the host found none to offer.
    const { taken = [] } = (token === undefined ? undefined : notes.find({ token, user: record.user ?? '' })) ?? {}
    const chosen = kept?.filter(path => !taken.some(one => one.path === path && one.copy === NO_COPY && one.newest))
    const isKept = content.keep.length > 0 && content.keep.every(one => chosen?.some(other => liesIn(one, other)))
    this.#save({ ...record, content, isNews: content.hasData && !record.isReplaced && !isKept })
    if (content.hasData) log.info({ token, id, files: content.files, bytes: content.bytes }, 'set written files aside')
  }

  async #drop(record: AsideRecord, loss: Loss): Promise<void> {
    const { aside, log } = this.#options
    const { id, token } = record
    const [path, content] = [aside.pathOf(id), record.content!]
    log.warn({ token, id, loss, files: content.examples }, 'dropping files that were set aside, for lack of space')
    if (loss === 'all') {
      this.#save({ ...record, isDropped: true, isNews: content.hasData && !record.isReplaced })
      return await removeTreeNow(path)
    }
    const found = await survey(path, record)
    const { lost = [], left = [] } = Object.groupBy(found.written, ({ kind }) => (kind === 'scratch' ? 'lost' : 'left'))
    const describe = (written: typeof lost) => ({ ...summarize({ ...found, written }, record), keep: content.keep })
    if (lost.length > 0)
      this.#save({ ...record, id: `${id}c`, content: describe(lost), isDropped: true, isNews: false })
    const scratch = lost.map(file => file.path)
    await prune(path, scratch)
    this.#save({ ...record, content: describe(left) })
  }

  async #dropCaches(record: AsideRecord): Promise<void> {
    const path = this.#options.aside.pathOf(record.id)
    const found = await survey(path, record)
    const left = { ...found, written: found.written.filter(file => !isCache(file)) }
    if (isEmpty(left)) return await this.#remove(record.id)
    const caches = found.written.filter(isCache).map(file => file.path)
    await prune(path, caches)
    this.#save({ ...record, content: summarize(left, record), isOutdated: true })
  }

  async #remove(id: string): Promise<void> {
    const { aside } = this.#options
    for (const path of [aside.pathOf(id), `${aside.pathOf(id)}.part`]) if (existsSync(path)) await removeTreeNow(path)
    aside.forget(id)
    this.#records.delete(id)
  }

  #save(record: AsideRecord): void {
    this.#options.aside.records.write(record.id, record)
    this.#records.set(record.id, record)
  }

  /** One entry that fails must not hold up the others. */
  async #try(id: string, work: () => Promise<void>): Promise<void> {
    await work().catch(error =>
      this.#options.log.warn({ id, cause: String(error) }, 'cannot look after files that were set aside; retrying'),
    )
  }
}

/** Each wake leaves a HOME with much the same caches, so only a token's latest one keeps them. */
function listEarlierHomes(records: readonly AsideRecord[]): readonly AsideRecord[] {
  const homes = records.filter(one => one.place === 'home' && !one.isDropped && !one.isOutdated)
  const groups = Map.groupBy(homes, one => `${ownerOf(one)} ${one.token ?? one.service}`)
  return [...groups.values()].flatMap(own => own.sort((a, b) => a.setAsideAtMs - b.setAsideAtMs).slice(0, -1))
}

function ownerOf({ owner, user, tenant }: AsideRecord): string {
  return owner ?? user ?? tenant ?? ''
}

function byWorth(a: AsideRecord, b: AsideRecord): number {
  return Number(a.content?.hasData) - Number(b.content?.hasData) || a.setAsideAtMs - b.setAsideAtMs
}
