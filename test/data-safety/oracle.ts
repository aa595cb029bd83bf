import { setTimeout as delay } from 'node:timers/promises'
import { isAutomatic, listAutomaticPaths } from '@waiter/services/data'
import { findJournalFaults } from './journal.ts'
import { listOffers } from './recovery.ts'
import { listEverShipped, listShipped, PUBLIC, SETUP, THEME } from './release-files.ts'
import type { Site } from './site.ts'

/** A host whose disk was full tries again only after 5 s. */
const SETTLING = { everyMs: 200, tries: 100 }

export interface Write {
  readonly place: string
  readonly path: string
  readonly text: string
}

/** What the application sees. `paths` has its working directory, `HOME` and `WAITER_DATA`. */
interface View {
  readonly code: string
  readonly built: string
  readonly paths: readonly [string, string, string]
  readonly files: Readonly<Record<string, string>>
}

export interface Settings {
  readonly keep?: readonly string[]
  readonly 'auto-keep'?: boolean
  readonly 'data-directory'?: boolean
  readonly 'fixed-directory'?: boolean
  readonly 'single-instance'?: boolean
  readonly 'automatic-keys'?: unknown
}

/** Remembers the acknowledged writes of one token, and checks the invariants of README.md. */
export class Oracle {
  /** The token and the served code at the last check. */
  settings: Settings = {}
  code = ''
  workingDirectory = ''
  /** The number of releases so far. */
  codes = 0
  #hasDiskBeenFull = false
  /** A version that starts on a full disk gets links in place of a fixed directory that Waiter chose. */
  #mayHaveLinks = false
  readonly #site: Site
  readonly #writes = new Set<Write>()
  #readable = new Set<Write>()
  /** The writes that have reached a kept path. It is not enough to set those aside. */
  #kept = new Set<Write>()
  readonly #everKept = new Set<string>()
  #fixedPath: string | undefined
  /** The files of the release that the application has tried to change or delete. */
  readonly #touched = new Set<string>()
  #isSetupDeleted = false
  /** Once the owner has kept a part of `public`, later releases need not show there. */
  #hasOwnerKeptPublic = false

  constructor(site: Site) {
    this.#site = site
  }

  get readable(): readonly Write[] {
    return [...this.#readable]
  }

  get missing(): ReadonlySet<Write> {
    return this.#writes.difference(this.#readable)
  }

  /** A new token with kept paths must get an ordinary directory, whichever keys it has, unless that would be hidden. */
  get isOrdinary(): boolean {
    const { isNew, keep, hasHiddenDirectory } = this.#site.plan
    const isAsked = this.settings['fixed-directory'] === true && this.settings['single-instance'] === true
    return !hasHiddenDirectory && (isAsked || (isNew && keep.length > 0))
  }

  get followsPublic(): boolean {
    return listAutomaticPaths(this.settings).includes(PUBLIC)
  }

  touch(path: string): void {
    this.#touched.add(path)
  }

  acknowledgeDeletion(): void {
    this.#isSetupDeleted ||= this.keeps(PUBLIC)
  }

  keeps(place: string): boolean {
    if (place === 'WAITER_DATA') return this.settings['data-directory'] === true
    return (this.settings.keep ?? []).some(kept => `${place}/`.startsWith(kept.replace(/\/?$/, '/')))
  }

  /** A running instance may still see such a place, but a new process does not. */
  hasDropped(place: string): boolean {
    return this.#everKept.has(place) && !this.keeps(place)
  }

  acknowledge(write: Write): void {
    this.forget(this.readable.filter(({ path }) => path === write.path))
    this.#writes.add(write)
    if (this.keeps(write.place)) this.#kept.add(write)
    this.#site.count('acknowledged writes')
  }

  forget(writes: Iterable<Write>): void {
    for (const write of writes) for (const set of [this.#writes, this.#readable, this.#kept]) set.delete(write)
  }

  expectFullDisk(): void {
    this.#hasDiskBeenFull = true
    this.#mayHaveLinks = true
  }

  /** A backup has only the data directory. */
  expectNewHost(): void {
    this.forget(this.#writes.difference(this.#kept))
  }

  /** The owner has asked for other files, so the present ones may be set aside. */
  expectReplacement(): void {
    this.#kept = new Set()
  }

  async check(): Promise<void> {
    const site = this.#site
    this.settings = await site.callApi('GET', '/token')
    const automatic = listAutomaticPaths(this.settings)
    this.#hasOwnerKeptPublic ||= (this.settings.keep ?? []).some(
      path => path.startsWith(PUBLIC) && !automatic.includes(path),
    )
    const view = await this.checkRelease()
    this.workingDirectory = view.paths[0]
    this.code = view.code
    this.#readable = new Set([...this.#writes].filter(({ path, text }) => view.files[path] === text))
    site.note(
      `Code ${view.code} runs in ${view.paths[0]}, keeps [${this.settings.keep ?? ''}], and lacks [${describe(this.missing)}].`,
    )
    const hasMigration = site.plan.migration !== 'none'
    const runsMax = site.plan.migration === 'line' ? site.plan.hosts : 1
    for (const fault of findJournalFaults(site.readJournal(), hasMigration, runsMax)) site.fault(fault)
    if (hasMigration && view.built !== view.code)
      site.fault(`Code ${view.code} lacks the file that its migration made.`)
    this.#checkPaths(view)
    this.#checkKept()
    await this.#checkNamed()
  }

  /** Waits until the version that answers has its own files. After a rollback, the host needs a moment for that. */
  async checkRelease(): Promise<View> {
    const paths = [...new Set([...Array.from(this.#writes, ({ path }) => path), ...listEverShipped(this.codes)])]
    for (let tries = 1; ; tries++) {
      const { status, text } = await this.#site.callApplication('read', paths)
      if (status !== 200) throw new Error(`The application does not answer (${status}): ${text}`)
      const view: View = JSON.parse(text)
      const wrong = this.#listWrongFiles(view)
      if (wrong.length === 0) this.#site.count(this.followsPublic ? "checks of a release's kept files" : 'other checks')
      else if (tries === 1) this.#site.count("waits for a release's files")
      else if (tries === SETTLING.tries) this.#site.fault(`Code ${view.code} lacks its own files: ${wrong.join(' ')}`)
      if (wrong.length === 0 || tries === SETTLING.tries) return view
      await delay(SETTLING.everyMs)
    }
  }

  #listWrongFiles({ code, files }: View): readonly string[] {
    if (this.#hasOwnerKeptPublic) return []
    const own = listShipped(code)
    const isRight = (path: string): boolean => {
      if (path === SETUP && this.#isSetupDeleted && this.keeps(PUBLIC)) return files[path] === ''
      // The checks of writes cover a changed file.
      return files[path] === (own[path] ?? '') || (this.#touched.has(path) && (path === THEME || files[path] === ''))
    }
    return listEverShipped(this.codes).flatMap(path => (isRight(path) ? [] : `${path}=${files[path]}`))
  }

  #checkPaths({ paths }: View): void {
    const dotted = paths.map(path => /\/\.[^/]*/.exec(path)?.[0]).find(Boolean)
    if (this.#site.plan.hasHiddenDirectory && dotted) this.#site.fault(`A path of the application contains ${dotted}.`)
    this.#mayHaveLinks &&= isAutomatic(this.settings, 'fixed-directory') && !paths[0].endsWith('/waiter-app')
    if (!this.isOrdinary || this.#mayHaveLinks) return
    this.#site.count('checks in a fixed directory')
    this.#fixedPath ??= paths[0]
    if (this.#fixedPath !== paths[0]) this.#site.fault('The working directory has changed.')
  }

  #checkKept(): void {
    for (const { place } of this.#writes) if (this.keeps(place)) this.#everKept.add(place)
    const gone = new Set([...this.#kept.intersection(this.missing)].filter(({ place }) => this.keeps(place)))
    if (gone.size > 0) this.#site.fault(`The application cannot read kept files: ${describe(gone)}`)
    this.#kept = this.#kept.difference(gone).union(new Set(this.readable.filter(({ place }) => this.keeps(place))))
  }

  async #checkNamed(): Promise<void> {
    if (this.missing.size === 0) return
    const offers = await listOffers(
      this.#site,
      Array.from(this.missing, ({ path }) => path),
    )
    const unnamed = [...this.missing].filter(({ path }) => !offers.some(offer => offer.names(path)))
    if (unnamed.length > 0) this.#site.fault(`Files are neither readable nor named: ${describe(unnamed)}`)
    if (!this.#hasDiskBeenFull && offers.some(({ isDropped }) => isDropped))
      this.#site.fault('Files were dropped although there was space.')
    this.forget(unnamed)
  }
}

export function describe(writes: Iterable<Write>): string {
  return Array.from(writes, ({ path, text }) => (path.endsWith(text) ? path : `${path}=${text}`)).join(' ')
}
