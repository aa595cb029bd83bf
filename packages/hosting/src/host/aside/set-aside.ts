import { randomBytes } from 'node:crypto'
import { existsSync, mkdirSync, renameSync } from 'node:fs'
import { chmod, lstat, readdir } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { hasErrorCode, ignoreAbsence } from '@waiter/base'
import { withReserve } from '@waiter/base/node'
import { openDirectory, pathOf, removeTreeNow } from '@waiter/drivers/process-parts'
import { flushTree } from '../kept/flush-tree.ts'
import { type AsideRecord, type Label, type Origin, RecordFolder } from './aside-records.ts'
import { isEmpty, summarize, survey } from './survey.ts'
import { copyFiles } from './tar.ts'

const ID_BYTES = 5

interface TakeOptions {
  /** The id under which the files were listed, if the directory itself has no label. */
  readonly id?: string | undefined
  readonly replacedLinks?: readonly string[]
}

/**
 * The folder to which a host moves what it would otherwise delete. All its control processes share it, and no user can
 * enter it. `AsideUpkeep` later removes what no process has written, and enforces the limits.
 *
 * ```
 * <dataDir>/aside/labels/NAME.json   who writes in a directory that is still in its place
 * <dataDir>/aside/records/ID.json    written before the files move
 * <dataDir>/aside/rescues/ID.json    the kept paths whose links were replaced there, until a start has merged them
 * <dataDir>/aside/ID.part/           files that move one by one
 * <dataDir>/aside/ID/                the files
 * ```
 */
export class SetAside {
  readonly root: string
  readonly labels: RecordFolder<Label>
  readonly records: RecordFolder<AsideRecord>
  readonly rescues: RecordFolder<readonly string[]>
  readonly #wallMs: () => number
  readonly #moving = new Map<string, Promise<void>>()

  /** @param dataDir the directory of the host's scheduler */
  constructor(dataDir: string, wallMs: () => number) {
    this.root = join(dataDir, 'aside')
    this.labels = new RecordFolder(join(this.root, 'labels'))
    this.records = new RecordFolder(join(this.root, 'records'))
    this.rescues = new RecordFolder(join(this.root, 'rescues'))
    this.#wallMs = wallMs
  }

  pathOf(id: string): string {
    return join(this.root, id)
  }

  /** Removes what is noted about an entry whose files are gone. */
  forget(id: string): void {
    this.rescues.remove(id)
    this.records.remove(id)
  }

  findLabel(directory: string): Label | undefined {
    return this.labels.read(basename(directory))
  }

  /** Notes who writes in a directory, whose name must be unique on this host. */
  label(directory: string, origin: Origin): void {
    const before = this.findLabel(directory)
    const label = { ...before, ...origin, id: before?.id ?? createId(), directory }
    // A thousand instances may start at once, so the label of a HOME is not flushed.
    if (JSON.stringify(label) !== JSON.stringify(before))
      this.labels.write(basename(directory), label, origin.place === 'code')
  }

  /**
   * Sets the files of a directory aside. Afterwards the caller removes whatever is left of it, which is everything if it
   * is on another file system. After a failure or a crash, the caller must leave the directory and call this again.
   *
   * @param directory a path of which a user controls at most the last part
   * @param origin is used if the directory has no label. Without either, nothing is set aside.
   */
  take(directory: string, origin?: Origin, options: TakeOptions = {}): Promise<void> {
    return this.#moving.getOrInsertComputed(directory, () =>
      this.#take(directory, origin, options).finally(() => this.#moving.delete(directory)),
    )
  }

  async #take(directory: string, given: Origin | undefined, options: TakeOptions): Promise<void> {
    const label = this.findLabel(directory)
    const origin = label ?? given
    const stats = await lstat(directory).catch(ignoreAbsence)
    if (origin !== undefined && stats?.isDirectory()) {
      const known = label?.id ?? options.id
      const id = known === undefined || existsSync(this.pathOf(known)) ? createId() : known
      // Listing and moving a directory need rights that the application may have taken away. Root has them anyway.
      if (process.getuid?.() !== 0) await chmod(directory, 0o700)
      await this.#move(directory, { ...origin, id, setAsideAtMs: Math.floor(this.#wallMs()) }, options)
    }
    this.labels.remove(basename(directory))
  }

  async #move(directory: string, record: AsideRecord, { replacedLinks = [] }: TakeOptions): Promise<void> {
    const [target, part] = [this.pathOf(record.id), `${this.pathOf(record.id)}.part`]
    await using source = await openDirectory(directory)
    // Latin-1 preserves the bytes of any name.
    const names = (await readdir(pathOf(source), 'latin1')).filter(name => !record.except?.includes(name))
    if (names.length === 0 && !existsSync(part)) return
    this.records.write(record.id, record)
    if (replacedLinks.length > 0) this.rescues.write(record.id, replacedLinks)
    try {
      if (record.except === undefined) return withReserve('all', () => renameSync(directory, target))
      await moveEach(pathOf(source), names, part)
    } catch (error) {
      // A user other than root cannot move a read-only directory.
      if (!hasErrorCode(error, 'EXDEV', 'EACCES')) throw error
      await this.#copy(directory, record, part)
    }
    withReserve('all', () => renameSync(part, target))
  }

  async #copy(directory: string, record: AsideRecord, part: string): Promise<void> {
    const found = await survey(directory, record)
    withReserve('all', () => mkdirSync(part, { recursive: true, mode: 0o700 }))
    if (isEmpty(found)) return
    const hasOnlyCopies = (await readdir(part)).length === 0
    try {
      await copyFiles(directory, found, part)
    } catch (error) {
      // The next attempt may get another id, so failed copies would pile up.
      if (hasOnlyCopies) await removeTreeNow(part).then(() => this.forget(record.id))
      throw error
    }
    await flushTree(part)
    // The copy does not show which directories had code.
    this.records.write(record.id, { ...record, own: undefined, keep: summarize(found, record).keep })
  }
}

async function moveEach(from: string, names: readonly string[], to: string): Promise<void> {
  withReserve('all', () => mkdirSync(to, { recursive: true, mode: 0o700 }))
  await using target = await openDirectory(to)
  const { uid, gid } = await lstat(`${from}/.`)
  if (process.getuid?.() === 0) await target.chown(uid, gid)
  for (const name of names) {
    const within = (folder: string): Buffer => Buffer.from(`${folder}/${name}`, 'latin1')
    withReserve('all', () => renameSync(within(from), within(pathOf(target))))
    await nextTurn()
  }
}

export function createId(): string {
  return randomBytes(ID_BYTES).toString('hex')
}
