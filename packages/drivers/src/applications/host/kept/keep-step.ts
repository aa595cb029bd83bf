import { execFile } from 'node:child_process'
import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { chooseCopy, noteTaken, type TakenCopy, type Tenant } from '@waiter/applications'
import { dataUnavailable } from '@waiter/schedulers'
import { DATA_PROBLEMS, privateIdentityOf, type ServiceDefinition } from '@waiter/services'
import { KEPT_FOLDER, KEPT_HOME, liesIn, overlaps } from '@waiter/services/data'
import type { UserIdentity } from '../../../process/accounts.ts'
import type { PendingStart, StartAdditions, StartStep } from '../../../process/start-steps.ts'
import { parseJson } from '../../../process/state-files.ts'
import type { Claim } from '../releases/claims.ts'
import { FetchAttempts } from '../releases/fetch-attempts.ts'
import type { ReleaseHost } from '../releases/release-host.ts'
import { nameTenant } from '../releases/release-place.ts'
import type { FileNotes } from './file-notes.ts'
import { findCopies } from './find-copies.ts'
import type { KeepJob } from './keep-worker-main.ts'
import { isFilled, isLinked, isLinkReplaced, type KeepOrder, locateKept } from './kept-files.ts'

const WORKER = fileURLToPath(new URL('keep-worker-main.ts', import.meta.url))

type Fill = KeepOrder & { readonly taken: TakenCopy }

/** A start of a process with `keep`. */
interface Keeping {
  readonly tenant: Tenant
  readonly identity: UserIdentity | null
  readonly paths: readonly string[]
  readonly dataDirectory: string
  readonly release: string | undefined
}

/**
 * Gives a process its kept paths: its HOME is in the data directory, and its release has links to it. The step follows
 * those that provide the release and the data directory. It starts no process if all is in place.
 */
export class KeepStep implements StartStep {
  readonly #host: ReleaseHost
  readonly #dataDir: string
  readonly #notes: FileNotes
  readonly #attempts: FetchAttempts

  /** @param dataDir the directory of the host's scheduler */
  constructor(host: ReleaseHost, dataDir: string, notes: FileNotes) {
    this.#host = host
    this.#dataDir = dataDir
    this.#notes = notes
    this.#attempts = new FetchAttempts(host)
  }

  appliesTo({ effective }: ServiceDefinition): boolean {
    return effective.image === undefined && (effective.keep ?? []).length > 0
  }

  async prepare({ definition, identity, earlier }: PendingStart): Promise<StartAdditions> {
    const { dataDirectory = '', workingDirectory: release } = earlier ?? {}
    const keeping = { ...describe(definition), identity, dataDirectory, release }
    const beside = keeping.paths.find(path => path !== KEPT_HOME)
    if (beside !== undefined && release === undefined)
      throw dataUnavailable(DATA_PROBLEMS.noRelease(keeping.tenant.token, beside))
    await this.#settle(definition, keeping)
    if (!keeping.paths.includes(KEPT_HOME)) return {}
    const home = locateKept(dataDirectory, KEPT_HOME)
    // Without a release, a command starts in its HOME.
    return { environment: { HOME: home }, workingDirectory: release ?? home }
  }

  /** Saves the files that a stopped instance has put in place of links, because a restart of the host clears releases. */
  async rescue(definition: ServiceDefinition, dataDirectory: string | undefined): Promise<void> {
    if (dataDirectory === undefined || !this.appliesTo(definition)) return
    const identity = await this.#host.findIdentity(definition.effective['run-as-user'])
    const { tenant, paths } = describe(definition)
    const filled = paths.filter(path => isFilled(dataDirectory, path))
    await this.#settle(definition, { tenant, paths: filled, identity, dataDirectory, release: undefined })
  }

  async #settle({ id }: ServiceDefinition, keeping: Keeping): Promise<void> {
    const { tenant, identity, paths, dataDirectory } = keeping
    const listUnfilled = (): readonly string[] => paths.filter(path => !isFilled(dataDirectory, path))
    if (listUnfilled().length === 0 && this.#planLinks(keeping).length === 0) return
    const claimName = `kept-${nameTenant(tenant.token, tenant.user)}`
    await this.#attempts.run(id, 'keep the files that keep names', signal =>
      this.#host.directories.claims.hold(claimName, signal, async claim => {
        const fills = await this.#planFills(keeping, listUnfilled())
        await runWorker({ identity, orders: [...fills, ...this.#planLinks(keeping)] }, claim, signal)
        if (fills.length === 0) return
        this.#host.log.info({ token: tenant.token, copies: fills }, 'began to keep paths in a data directory')
        const taken = fills.map(fill => fill.taken)
        await this.#notes.update(tenant, record => noteTaken(record, taken))
      }),
    )
  }

  async #planFills(keeping: Keeping, paths: readonly string[]): Promise<readonly Fill[]> {
    if (paths.length === 0) return []
    const { tenant, dataDirectory, release } = keeping
    const { directories, hostId } = this.#host
    await requireNoOverlap(join(dataDirectory, KEPT_FOLDER), tenant.token, paths)
    const { places = [], chosen = [] } = (await this.#notes.read(tenant)) ?? {}
    const sources = { dataDir: this.#dataDir, directories, tokenOf: this.#notes.tokenOf }
    const orders: Fill[] = []
    for (const path of paths) {
      const elsewhere = places.filter(one => one.host !== hostId && one.path !== null && liesIn(one.path, path))
      const otherHosts = [...new Set(elsewhere.map(({ host }) => host))]
      const copies = await findCopies(sources, tenant, path)
      const decision = chooseCopy({ token: tenant.token, path, copies, otherHosts, chosen })
      if (decision.kind === 'wait') throw dataUnavailable(decision.problem)
      const isRefused = path === KEPT_HOME || copies.some(({ directory }) => directory === release)
      const from = decision.copy?.directory ?? (isRefused ? undefined : release)
      orders.push({ kind: 'fill', dataDirectory, path, from, taken: decision.taken })
    }
    return orders
  }

  #planLinks({ tenant, paths, dataDirectory, release }: Keeping): readonly KeepOrder[] {
    const { directories } = this.#host
    const linked = paths.filter(path => path !== KEPT_HOME)
    const names = linked.length === 0 ? [] : directories.listOf(nameTenant(tenant.token, tenant.user))
    return linked.flatMap((path): KeepOrder[] => [
      ...names
        .map(name => ({ kind: 'rescue', dataDirectory, path, release: directories.pathOf(name) }) as const)
        .filter(order => isLinkReplaced(order.release, path)),
      ...(release === undefined || isLinked(release, dataDirectory, path)
        ? []
        : [{ kind: 'link', dataDirectory, path, release } as const]),
    ])
  }
}

/** A path that contains an earlier one, or lies in it, would begin without the files that were kept so far. */
export async function requireNoOverlap(folder: string, token: string, paths: readonly string[]): Promise<void> {
  const names = await readdir(folder).catch(error => (error.code === 'ENOENT' ? [] : Promise.reject(error)))
  for (const name of names as readonly string[]) {
    const earlier = name.replaceAll('%', '/')
    const path = paths.find(one => overlaps(one, earlier))
    if (path !== undefined) throw dataUnavailable(DATA_PROBLEMS.overlap(token, path, earlier, join(folder, name)))
  }
}

function describe({ core, effective }: ServiceDefinition): Pick<Keeping, 'tenant' | 'paths'> {
  const token = privateIdentityOf(core)?.token ?? ''
  return { tenant: { token, user: effective['run-as-user'] }, paths: effective.keep ?? [] }
}

async function runWorker(job: KeepJob, claim: Claim, signal: AbortSignal): Promise<void> {
  if (job.orders.length === 0) return
  const options = { cwd: '/', env: { WAITER_SANDBOX: claim.sandbox }, signal, killSignal: 'SIGKILL' } as const
  await promisify(execFile)(process.execPath, [WORKER, JSON.stringify(job)], options).catch(error => {
    signal.throwIfAborted()
    const failure = parseJson(error.stdout) ?? { message: `its process ended with ${error.signal ?? error.code}` }
    throw Object.assign(new Error(), failure)
  })
}
