import { mkdirSync, readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import type { Millis } from '@waiter/base'
import { replaceFile, withReserve } from '@waiter/base/node'
import { parseJson } from '@waiter/drivers/process-parts'
import { privateIdentityOf, type ServiceDefinition } from '@waiter/services'
import type { AsideContent, AsideWriter } from '@waiter/services/data'
import { readIfPresent } from '../read-if-present.ts'

/** Who has written in a directory, and what the directory was for. */
export interface Origin extends AsideWriter {
  /** Whether the paths in the directory are relative to the code or to HOME. */
  readonly place: 'code' | 'home'
  /** The name of the release directory, or of the fixed directory. */
  readonly name?: string
  /** Stands for the token and its user, if only the name of a release directory tells them. */
  readonly tenant?: string | undefined
  /** A file whose last change was between these times is the release's own. Without them, every file counts. */
  readonly own?: { readonly fromMs: Millis; readonly toMs: Millis } | undefined
  /** Names at the top of the directory that stay where they are. */
  readonly except?: readonly string[] | undefined
  /** Set once a pinned service has run in the release: when the token's own service last started there, or 0. */
  readonly servedAtMs?: Millis | undefined
  /** True if the version has `keep: []`. */
  readonly isUnwanted?: boolean
  /** True if the user has replaced the files on purpose, so that no notice is needed. */
  readonly isReplaced?: boolean
}

/** The origin of a directory that is still in its place. The id stays the same when it is set aside. */
export interface Label extends Origin {
  readonly id: string
  readonly directory: string
}

export interface AsideRecord extends Origin {
  readonly id: string
  readonly setAsideAtMs: Millis
  /** The entries of `keep` that would keep the data. They are stored because they depend on code that gets deleted. */
  readonly keep?: readonly string[]
  /** Absent until the host has examined the files. */
  readonly content?: AsideContent
  /** True while a notice should name the files. */
  readonly isNews?: boolean
  readonly isDropped?: boolean
  /** True once the caches have gone, because a later HOME has them too. */
  readonly isOutdated?: boolean
}

/** Describes a service as the writer of files. Only a private service knows its token and owner by itself. */
export function writerOf({ id, core, effective }: ServiceDefinition): AsideWriter {
  const { 'run-as-user': user, version, release } = effective
  return { ...privateIdentityOf(core), user, service: id, version, release }
}

/** A folder of small JSON files that only Waiter can read. They are written even if the disk is full. */
export class RecordFolder<Value> {
  readonly #path: string

  constructor(path: string) {
    this.#path = path
    withReserve('all', () => mkdirSync(path, { recursive: true, mode: 0o700 }))
  }

  names(): readonly string[] {
    return readdirSync(this.#path).flatMap(name => (name.endsWith('.json') ? name.slice(0, -'.json'.length) : []))
  }

  read(name: string): Value | undefined {
    const text = readIfPresent(this.#fileOf(name))
    return text === undefined ? undefined : (parseJson(text) as Value | undefined)
  }

  /** Reads all records, and lets other work run in between. */
  async all(): Promise<readonly Value[]> {
    const values: Value[] = []
    for (const name of this.names()) {
      await new Promise(setImmediate)
      const value = this.read(name)
      if (value !== undefined) values.push(value)
    }
    return values
  }

  write(name: string, value: Value, isDurable = true): void {
    replaceFile(this.#fileOf(name), JSON.stringify(value), {
      mode: 0o600,
      isDurable,
      reserve: isDurable ? 'all' : 'half',
    })
  }

  remove(name: string): void {
    rmSync(this.#fileOf(name), { force: true })
  }

  #fileOf(name: string): string {
    return join(this.#path, `${name}.json`)
  }
}
