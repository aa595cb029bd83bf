import { execFile } from 'node:child_process'
import { chmodSync, chownSync, existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { attempt, formatBytes, WaiterError } from '@waiter/base'
import { replaceFile } from '@waiter/base/node'
import { makePassable, readBootId, STATE_FILE, type UserIdentity } from '@waiter/drivers/process-parts'
import type { ReleaseId } from '@waiter/releases'
import type { BuildOrder } from '@waiter/services'
import type { CacheTask } from './build-cache-main.ts'
import { BUILD_CACHE_BYTES_MAX, type CacheMarker, selectKeptCaches } from './build-cache-rules.ts'
import type { Claim } from './claims.ts'
import type { HeldDirectory } from './release-directories.ts'
import type { ReleaseHost } from './release-host.ts'
import { nameTenant } from './release-place.ts'

const MARKER = 'use.json'
const WORKER_MS_MAX = 120_000

/** A build that is about to run its command. */
export interface CachedBuild {
  readonly order: Pick<BuildOrder, 'token' | 'owner' | 'user'>
  readonly held: HeldDirectory
  readonly signal: AbortSignal
  /** Prints a line among the build's output. */
  tell(line: string): void
}

/** A cache under its claim. */
interface HeldCache extends CachedBuild {
  readonly name: string
  readonly claim: Claim
}

/**
 * The build caches of this host, one for each token, owner and user. Trouble with a cache costs time, but fails no build.
 *
 * ```
 * <dataDir>/releases/caches/NAME/home/          HOME while a build runs; compilers need the same path each time
 * <dataDir>/releases/caches/NAME/kept-home/     the caches from HOME, between builds
 * <dataDir>/releases/caches/NAME/kept-folder/   the caches from beside the code, between builds
 * <dataDir>/releases/caches/NAME/use.json       marks both as complete
 * ```
 */
export class BuildCaches {
  readonly #host: ReleaseHost
  readonly #folder: string
  readonly #bootId = readBootId()

  constructor(host: ReleaseHost) {
    this.#host = host
    this.#folder = join(host.directories.root, 'caches')
    makePassable(this.#folder)
  }

  /** Runs a build's command with its cache. `run` gets the HOME, or undefined if the build must do without a cache. */
  async use(build: CachedBuild, run: (home: string | undefined) => Promise<void>): Promise<void> {
    const name = nameCache(build.order)
    const used = await this.#hold(name, claim => this.#run({ ...build, name, claim }, run))
    if (used !== undefined) return
    build.tell('Another build of this token has the build cache, so this one runs without it.')
    await run(undefined)
  }

  /** Ties a cache to the result of its build, so that it does not outlive a deleted token. */
  async noteRelease(order: CachedBuild['order'], release: ReleaseId): Promise<void> {
    const name = nameCache(order)
    await this.#hold(name, async () => {
      const marker = this.#readMarker(name)
      if (marker !== undefined) this.#mark(name, { ...marker, release })
    }).catch(err => this.#warn(err))
  }

  /** Returns the result of the last build that has succeeded with this order's cache. */
  findRelease(order: CachedBuild['order']): ReleaseId | undefined {
    return this.#readMarker(nameCache(order))?.release
  }

  /** Removes the caches that are incomplete, unused or beyond the limits, and those of deleted releases. */
  async sweep(isDeleted: (release: ReleaseId) => Promise<boolean>): Promise<void> {
    const { directories, clock } = this.#host
    const seen = new Map(readdirSync(this.#folder).map(name => [name, this.#readMarker(name)]))
    const live = new Map<string, CacheMarker>()
    for (const [name, marker] of seen)
      if (marker !== undefined && !(marker.release !== undefined && (await isDeleted(marker.release))))
        live.set(name, marker)
    const kept = selectKeptCaches(live, { freeBytes: await directories.disk.measureFree(), wallMs: clock.wallMs() })
    for (const [name, marker] of seen) {
      if (kept.has(name)) continue
      await this.#hold(name, async claim => {
        // A build may have used the cache meanwhile.
        if (this.#readMarker(name)?.usedAtMs === marker?.usedAtMs) this.#discard(name, claim)
      })
    }
  }

  /** Removes all caches that no build is using. */
  async clear(): Promise<void> {
    for (const name of readdirSync(this.#folder)) await this.#hold(name, async claim => this.#discard(name, claim))
  }

  async #run(cache: HeldCache, run: (home: string | undefined) => Promise<void>): Promise<void> {
    const { name, claim, held, signal } = cache
    const found = this.#readMarker(name)
    const before = found?.uid === (held.identity?.uid ?? null) ? found : undefined
    const home = await this.#restore(cache, before !== undefined).catch(err => this.#warn(err))
    const keep = (hasFailed: boolean) => this.#keep(cache, { hasFailed, release: before?.release })
    let isKept = false
    try {
      await run(home)
      isKept = home !== undefined && (await keep(false))
    } catch (error) {
      // An interrupted build must end at once, also on a full disk. If builds go on failing, the cache may be the cause.
      const hasEnded = !signal.aborted && error instanceof WaiterError && error.code === 'WTR_BUILD_FAILED'
      if (hasEnded && before?.hasFailed === true)
        cache.tell('Two builds in a row have failed, so the next one starts with an empty build cache.')
      else isKept = hasEnded && home !== undefined && (await keep(true))
      throw error
    } finally {
      if (!isKept) this.#discard(name, claim)
    }
  }

  /** Returns the build's HOME. */
  async #restore(cache: HeldCache, isWarm: boolean): Promise<string> {
    const { name, claim, held } = cache
    const task = this.#describeTask('restore', cache)
    if (!isWarm) {
      this.#discard(name, claim)
      makePassable(join(this.#folder, name))
      makeOwned(task.home, held.identity)
      return task.home
    }
    rmSync(join(this.#folder, name, MARKER))
    renameSync(task.keptHome, task.home)
    if (readdirSync(task.keptFolder).length > 0) await runWorker(task, cache)
    moveAway(task.keptFolder, claim)
    return task.home
  }

  /** Returns false if the cache is not kept. */
  async #keep(cache: HeldCache, facts: Pick<CacheMarker, 'hasFailed' | 'release'>): Promise<boolean> {
    const { name, claim, held } = cache
    const task = this.#describeTask('keep', cache)
    try {
      for (const path of [task.keptHome, task.keptFolder]) makeOwned(path, held.identity)
      const bytes = await runWorker(task, cache)
      moveAway(task.home, claim)
      if (bytes > BUILD_CACHE_BYTES_MAX) {
        cache.tell(`The build cache has more than ${formatBytes(BUILD_CACHE_BYTES_MAX)}, so it is not kept.`)
        return false
      }
      const uid = held.identity?.uid ?? null
      const { owner } = cache.order
      this.#mark(name, { ...facts, bootId: this.#bootId, uid, owner, usedAtMs: this.#host.clock.wallMs(), bytes })
      return true
    } catch (err) {
      this.#warn(err)
      return false
    }
  }

  #describeTask(kind: CacheTask['kind'], { name, held }: HeldCache): CacheTask {
    const pathOf = (part: string): string => join(this.#folder, name, part)
    return {
      kind,
      identity: held.identity,
      home: pathOf('home'),
      folder: this.#host.directories.pathOf(held.name),
      keptHome: pathOf('kept-home'),
      keptFolder: pathOf('kept-folder'),
    }
  }

  #hold(name: string, work: (claim: Claim) => Promise<void>): Promise<object | undefined> {
    return this.#host.directories.claims.holdIfFree(`cache-${name}`, work)
  }

  #discard(name: string, claim: Claim): void {
    moveAway(join(this.#folder, name), claim)
  }

  #mark(name: string, marker: CacheMarker): void {
    replaceFile(join(this.#folder, name, MARKER), JSON.stringify(marker), STATE_FILE)
  }

  #readMarker(name: string): CacheMarker | undefined {
    const marker = attempt((): CacheMarker | null => JSON.parse(readFileSync(join(this.#folder, name, MARKER), 'utf8')))
    return marker?.bootId === this.#bootId ? marker : undefined
  }

  #warn(err: unknown): undefined {
    this.#host.log.warn({ err }, 'cannot use a build cache')
    return undefined
  }
}

function nameCache({ token, owner, user }: CachedBuild['order']): string {
  return nameTenant(token, JSON.stringify([owner, user]))
}

function makeOwned(path: string, owner: UserIdentity | null): void {
  mkdirSync(path, { mode: 0o700 })
  if (owner !== null) chownSync(path, owner.uid, owner.gid)
}

/** Moves a directory among the claim's temporary files, which are removed when the claim ends. */
function moveAway(path: string, claim: Claim): void {
  if (!existsSync(path)) return
  chmodSync(path, 0o700) // Moving a directory needs the right to write to it.
  renameSync(path, join(claim.path, String(readdirSync(claim.path).length)))
}

async function runWorker(task: CacheTask, { claim, signal }: HeldCache): Promise<number> {
  const program = fileURLToPath(new URL('build-cache-main.ts', import.meta.url))
  const options = { cwd: '/', env: { WAITER_SANDBOX: claim.sandbox }, signal, timeout: WORKER_MS_MAX }
  const args = [program, JSON.stringify(task)]
  return Number((await promisify(execFile)(process.execPath, args, { ...options, killSignal: 'SIGKILL' })).stdout)
}
