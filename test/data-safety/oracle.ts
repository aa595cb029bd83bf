import { findJournalFaults } from './journal.ts'
import { listOffers } from './recovery.ts'
import type { Site } from './site.ts'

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
}

/** Remembers the acknowledged writes of one token, and checks the invariants of README.md. */
export class Oracle {
  /** The token and the served code at the last check. */
  settings: Settings = {}
  code = ''
  hasDiskBeenFull = false
  readonly #site: Site
  readonly #writes = new Set<Write>()
  #readable = new Set<Write>()
  /** The writes that have reached a kept path. It is not enough to set those aside. */
  #kept = new Set<Write>()
  #fixedPath: string | undefined

  constructor(site: Site) {
    this.#site = site
  }

  get readable(): readonly Write[] {
    return [...this.#readable]
  }

  get missing(): ReadonlySet<Write> {
    return this.#writes.difference(this.#readable)
  }

  /** A new token with kept paths must get an ordinary directory, whichever keys it has. */
  get isOrdinary(): boolean {
    const { isNew, keep } = this.#site.plan
    return this.settings['fixed-directory'] === true || (isNew && keep.length > 0)
  }

  keeps(place: string): boolean {
    if (place === 'WAITER_DATA') return this.settings['data-directory'] === true
    return (this.settings.keep ?? []).some(kept => `${place}/`.startsWith(kept.replace(/\/?$/, '/')))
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
    const { status, text } = await site.callApplication('read', [...new Set([...this.#writes].map(({ path }) => path))])
    if (status !== 200) throw new Error(`The application does not answer (${status}): ${text}`)
    const view: View = JSON.parse(text)
    this.code = view.code
    this.#readable = new Set([...this.#writes].filter(({ path, text }) => view.files[path] === text))
    site.note(
      `Code ${view.code} runs in ${view.paths[0]}, keeps [${this.settings.keep ?? ''}], and lacks [${describe(this.missing)}].`,
    )
    const hasMigration = site.plan.migration !== 'none'
    for (const fault of findJournalFaults(site.readJournal(), hasMigration)) site.fault(fault)
    if (hasMigration && view.built !== view.code)
      site.fault(`Code ${view.code} lacks the file that its migration made.`)
    this.#checkPaths(view)
    this.#checkKept()
    await this.#checkNamed()
  }

  #checkPaths({ paths }: View): void {
    const dotted = paths.map(path => /\/\.[^/]*/.exec(path)?.[0]).find(Boolean)
    if (this.#site.plan.hasDefaultDirectory && dotted) this.#site.fault(`A path of the application contains ${dotted}.`)
    if (!this.isOrdinary) return
    this.#site.count('checks in a fixed directory')
    this.#fixedPath ??= paths[0]
    if (this.#fixedPath !== paths[0]) this.#site.fault('The working directory has changed.')
  }

  #checkKept(): void {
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
    if (!this.hasDiskBeenFull && offers.some(({ isDropped }) => isDropped))
      this.#site.fault('Files were dropped although there was space.')
    this.forget(unnamed)
  }
}

export function describe(writes: Iterable<Write>): string {
  return Array.from(writes, ({ path, text }) => (path.endsWith(text) ? path : `${path}=${text}`)).join(' ')
}
