import { basename, join } from 'node:path'
import { noteTaken } from '@waiter/applications'
import { type ServiceId, WaiterError } from '@waiter/base'
import type { PendingStart, StartAdditions, StartStep, StoredInstance } from '@waiter/drivers/process-parts'
import { hasDot } from '@waiter/drivers/process-parts'
import type { ReleaseId } from '@waiter/releases'
import { dataUnavailable } from '@waiter/schedulers'
import { KeyedLock } from '@waiter/schedulers/driver'
import { DATA_PROBLEMS, pinnedVersionOf, type ServiceDefinition } from '@waiter/services'
import { AWAITS_DIRECTORY_FIELD, isAutomatic, KEPT_HOME, nameKept, usesFixedDirectory } from '@waiter/services/data'
import { Recoveries } from '../aside/recoveries.ts'
import type { Claim } from '../releases/claims.ts'
import { FetchAttempts } from '../releases/fetch-attempts.ts'
import { describeHostTrouble, type ReleaseHost } from '../releases/release-host.ts'
import { nameReleaseDirectory, nameTenant, tenantOf } from '../releases/release-place.ts'
import type { FileNotes } from './file-notes.ts'
import { listRunning } from './find-copies.ts'
import { requireRoomForCopies } from './first-copy-room.ts'
import { listHolders } from './fixed-holders.ts'
import { labelFixed } from './fixed-label.ts'
import { type FixedCode, hasFixedCode, planFixedPaths, readFixedCode } from './fixed-state.ts'
import { hasUnfinishedWork, KeepWork, listUnrescued } from './keep-work.ts'
import { describeKeeping, type Keeping } from './keeping.ts'
import { FIXED_FOLDER, isFilled, isMovable, listNoted, locateRealKept } from './kept-layout.ts'
import { findNestedMove } from './nested-state.ts'
import { planFills } from './plan-fills.ts'
import { findUnlinkedWrites, listBesideCode, listLinked, listRegrouped, planLinks, planRescues } from './plan-links.ts'

const KEEP_FILES = 'keep the files that keep names'

interface Placement {
  /** False if the process runs in its release directory. */
  readonly isFixed: boolean
  /** The versions because of which it does. */
  readonly holders?: readonly ServiceId[]
}

const LINKED: Placement = { isFixed: false }

/**
 * Gives a process its kept paths: its HOME is in the data directory, its release has links to it, and with
 * `fixed-directory` it runs there. The step follows those that provide the release and the data directory. It starts no
 * process if all is in place.
 */
export class KeepStep implements StartStep {
  readonly #host: ReleaseHost
  readonly #dataDir: string
  readonly #notes: FileNotes
  readonly #attempts: FetchAttempts
  readonly #recoveries: Recoveries
  /** These go on while the host stops, because its instances end only then. */
  readonly #rescues: FetchAttempts
  /**
   * Each decision about a fixed directory waits for the one before. A version must not find its code in a directory
   * that another one has just found unused.
   */
  readonly #turns = new KeyedLock()

  /** @param dataDir the directory of the host's scheduler */
  constructor(host: ReleaseHost, dataDir: string, notes: FileNotes) {
    this.#host = host
    this.#dataDir = dataDir
    this.#notes = notes
    this.#attempts = new FetchAttempts(host)
    this.#recoveries = new Recoveries(host)
    this.#rescues = new FetchAttempts({ ...host, signal: new AbortController().signal })
  }

  appliesTo({ effective }: ServiceDefinition): boolean {
    return effective.image === undefined && (effective.keep ?? []).length > 0
  }

  /** The leader stops the version that has written the files only after a host has accepted this one. */
  async checkHost(definition: ServiceDefinition): Promise<void> {
    const sources = { dataDir: this.#dataDir, directories: this.#host.directories, tokenOf: this.#notes.tokenOf }
    await requireRoomForCopies(sources, definition).catch(cause => {
      throw describeHostTrouble(this.#host, 'copy the files that keep names to the disk of the data directories', cause)
    })
  }

  async prepare(start: PendingStart): Promise<StartAdditions> {
    const { definition, identity, earlier, isInstance, isReleaseStep, isExclusive } = start
    this.#attempts.endPauseFor(start)
    const { dataDirectory = '', workingDirectory: release } = earlier ?? {}
    const running = await this.#listRunning(definition)
    const isOnlyOne = definition.effective['single-instance'] === true || running?.length === 0
    const isPinned = pinnedVersionOf(definition.core) !== undefined
    const isAlone = Boolean(isOnlyOne && !isPinned && (isInstance || isReleaseStep || isExclusive))
    const keeping = { ...describeKeeping(definition), identity, dataDirectory, release, isAlone }
    const beside = keeping.paths.find(path => path !== KEPT_HOME)
    if (beside !== undefined && release === undefined)
      throw dataUnavailable(DATA_PROBLEMS.noRelease(keeping.tenant.token, beside))
    const isHomeUnused = isAlone || !isFilled(dataDirectory, KEPT_HOME)
    await this.#settle(keeping)
    if (isHomeUnused) await this.#bringHome(keeping)
    const home = locateRealKept(dataDirectory, KEPT_HOME)
    const environment = keeping.paths.includes(KEPT_HOME) ? { HOME: home } : {}
    // Without a release, a command starts in its HOME.
    if (release === undefined) return { environment, workingDirectory: home }
    if (beside !== undefined) this.#putSignposts(keeping, release, isInstance === true && !isPinned)
    if (isPinned) return { environment, workingDirectory: release }
    // The files of a release step are stored from the release directory, and a step that fails must change no code.
    const { isFixed, holders } =
      usesFixedDirectory(definition.effective) && !isReleaseStep
        ? await this.#turns.run(dataDirectory, () => this.#bringCode(keeping, release, start))
        : LINKED
    if (isAlone && !isFixed && holders === undefined) await this.#bringPaths(keeping, start)
    this.#labelFixed(keeping)
    const isLinkedTask = usesFixedDirectory(definition.effective) && !isFixed && isTask(start)
    if (isLinkedTask) return { environment: { ...environment, ...followLinks(definition) }, workingDirectory: release }
    const extra = holders && { extra: { [AWAITS_DIRECTORY_FIELD]: holders.join(' ') } }
    return { environment, workingDirectory: isFixed ? join(dataDirectory, FIXED_FOLDER) : release, ...extra }
  }

  afterTask(definition: ServiceDefinition, { dataDirectory }: StartAdditions): Promise<void> {
    return this.rescue(definition, dataDirectory)
  }

  /** Returns the data directory of the latest instance. Its writes belong there, even if the token has another one now. */
  findLastDirectory(definition: ServiceDefinition): string | undefined {
    return this.#host.directories.signposts.findDataDirectory(tenantOf(definition))
  }

  /** Gives a former directory the last saves of its instances. This step comes before the one that unpacks a release. */
  readonly formerStep: StartStep = {
    fetchesCode: true,
    appliesTo: ({ effective }) => effective.image === undefined && effective.release !== undefined,
    prepare: async ({ definition }) => {
      const [{ directories }, last] = [this.#host, this.findLastDirectory(definition)]
      if (last === undefined || !this.#host.listFormerData?.().includes(basename(last))) return {}
      const keep = directories.listOf(tenantOf(definition)).flatMap(name => listNoted(directories.pathOf(name)))
      await this.rescue({ ...definition, effective: { ...definition.effective, keep: [...new Set(keep)] } }, last)
      return {}
    },
  }

  /** Saves the files that an ended process has put in place of links, so that a backup of the data directory has them. */
  async rescue(definition: ServiceDefinition, dataDirectory: string | undefined): Promise<void> {
    if (dataDirectory === undefined || !this.appliesTo(definition)) return
    const identity = await this.#host.findIdentity(definition.effective['run-as-user'])
    const described = describeKeeping(definition)
    const paths = described.paths.filter(path => isFilled(dataDirectory, path))
    await this.#settle({
      ...described,
      paths,
      identity,
      dataDirectory,
      release: undefined,
      isAlone: false,
      hasEnded: true,
    })
  }

  /** Paths that Waiter chose bring no `single-instance`, so for them the host looks whether other instances run. */
  async #listRunning(definition: ServiceDefinition): Promise<readonly StoredInstance[] | undefined> {
    if (definition.effective['single-instance'] || definition.effective['automatic-keys'] === undefined)
      return undefined
    return await listRunning(this.#dataDir, this.#host.directories, describeKeeping(definition).tenant)
  }

  async #findShared(keeping: Keeping): Promise<string | undefined> {
    const [{ directories }, { definition, tenant, isAlone }] = [this.#host, keeping]
    if (isAlone || planRescues(directories, keeping).length === 0) return undefined
    const running = await listRunning(this.#dataDir, directories, tenant)
    if (!running.some(one => one.definition.id === definition.id)) return undefined
    const name = directories.findUsedBy(tenantOf(definition), definition.id)
    return name && directories.pathOf(name)
  }

  async #settle(given: Keeping): Promise<void> {
    const keeping = { ...given, shared: await this.#findShared(given) }
    const { tenant, paths, dataDirectory } = keeping
    const { directories, log } = this.#host
    const unfilled = paths.filter(path => !isFilled(dataDirectory, path))
    const writes = await findUnlinkedWrites(directories, keeping, await this.#recallRecovered(keeping))
    const due = [...unfilled, ...planRescues(directories, keeping), ...planLinks(directories, keeping, [], writes)]
    const isInterrupted = hasUnfinishedWork(dataDirectory) || listUnrescued(directories.aside, keeping).length > 0
    const needsMove = findNestedMove(dataDirectory, listRegrouped(keeping)) !== undefined
    if (due.length === 0 && !isInterrupted && !needsMove) return
    await this.#hold(keeping, KEEP_FILES, async (work, claim) => {
      const [host, notes] = [this.#host, this.#notes]
      const sources = { dataDir: this.#dataDir, directories, host, notes, tokenOf: notes.tokenOf }
      let survey = await work.survey(unfilled)
      const missing = unfilled.filter(path => !survey?.names.includes(nameKept(path)))
      // Each one sets aside what it replaces before the next can replace the same file.
      for (const order of planRescues(directories, keeping, missing)) await work.run([order])
      if (await work.regroup()) survey = await work.survey(unfilled)
      const fills = survey === undefined ? [] : await planFills(sources, keeping, survey, claim)
      if (fills.some(({ path }) => path !== KEPT_HOME)) await this.#recallReleases(keeping)
      await work.run(planLinks(directories, keeping, fills, writes))
      if (fills.length === 0) return
      const copies = fills.map(({ origin: _origin, release: _release, ...order }) => ({ ...order, dataDirectory }))
      log.info({ token: tenant.token, copies }, 'began to keep paths in a data directory')
      const taken = fills.map(fill => fill.taken)
      await this.#notes.update(tenant, record => noteTaken(record, taken))
      await work.regroup()
    })
  }

  /** Files that were set aside before the token kept anything may come back, with paths through their release. */
  async #recallReleases({ tenant }: Keeping): Promise<void> {
    const { directories } = this.#host
    const prefix = `${nameTenant(tenant.token, tenant.user)}-`
    for (const { name } of await directories.aside.records.all())
      if (name?.startsWith(prefix) && directories.findMarker(name) === undefined) directories.signposts.put(name)
  }

  /** Files that come back from another host may name their release's directory there. Returns the name of that. */
  async #recallRecovered({ definition, isAlone }: Keeping): Promise<string | undefined> {
    const { directories, findRecord } = this.#host
    const order = isAlone ? this.#recoveries.findDue(definition) : undefined
    if (order?.place !== 'code' || order.release === undefined) return undefined
    const release = order.release as ReleaseId
    const name = nameReleaseDirectory(tenantOf(definition), release, (await findRecord(release))?.build)
    if (directories.findMarker(name) === undefined) directories.signposts.put(name)
    return name
  }

  /** A full disk must not prevent a start for this. */
  #labelFixed(keeping: Keeping): void {
    try {
      labelFixed(this.#host.directories.aside, keeping)
    } catch (error) {
      this.#host.log.warn(
        { path: keeping.dataDirectory, cause: String(error) },
        'cannot note who writes in a directory',
      )
    }
  }

  #putSignposts(keeping: Keeping, release: string, isInstance: boolean): void {
    const { directories } = this.#host
    const { signposts } = directories
    const tenant = nameTenant(keeping.tenant.token, keeping.tenant.user)
    if (isInstance || keeping.isAlone || !signposts.leadsSomewhere(tenant))
      signposts.point(tenant, release, keeping.dataDirectory)
    const linked = new Map(listLinked(directories, keeping))
    for (const name of signposts.listNames(tenant)) if (!linked.has(name)) signposts.remove(name)
    for (const name of linked.keys()) if (directories.findMarker(name) === undefined) signposts.put(name)
  }

  /** Below a hidden data directory, only a link can hide the dot, and `DotlessFolder` makes that. */
  async #bringHome(keeping: Keeping): Promise<void> {
    const { paths, dataDirectory } = keeping
    if (!paths.includes(KEPT_HOME) || hasDot(dataDirectory) || !isMovable(dataDirectory, KEPT_HOME)) return
    await this.#hold(keeping, KEEP_FILES, async work => void (await work.run([{ kind: 'home' }])))
  }

  /**
   * The code changes only while no other version uses it. Unless the owner has asked for a fixed directory, a version gets
   * links if its files cannot move or do not fit, and in place of a new directory with a dot, which only a mount could hide.
   */
  async #bringCode(keeping: Keeping, release: string, start: PendingStart): Promise<Placement> {
    const { definition, dataDirectory, paths, isAlone } = keeping
    const { directories, log } = this.#host
    const isChosen = isAutomatic(definition.effective, 'fixed-directory')
    const code: FixedCode = {
      // The marker also tells the files of a release step from the release without them.
      release: directories.findMarker(basename(release))?.release ?? definition.effective.release!,
      version: definition.effective.version,
      paths: listBesideCode(paths),
    }
    if (hasFixedCode(dataDirectory, code)) return { isFixed: true }
    const addsDot = hasDot(dataDirectory) && !hasDot(release) && readFixedCode(dataDirectory) === undefined
    if (isChosen && (addsDot || !code.paths.every(path => isMovable(dataDirectory, path)))) return LINKED
    if (!isAlone && !start.isInstance) return LINKED
    if (definition.effective['single-instance'] !== true) {
      if (!(await this.#isPreferred(keeping))) return LINKED
      const holders = await listHolders(this.#dataDir, directories, keeping, code)
      if (holders.length > 0) return { isFixed: false, holders }
      // Files move between a wider and a narrower path only while nothing runs.
      if (findNestedMove(dataDirectory, code.paths) !== undefined) return LINKED
    }
    try {
      await this.#hold(keeping, 'bring the code into the fixed directory', work => work.changeCode(release, code))
      return { isFixed: true }
    } catch (error) {
      if (!(isTask(start) || isChosen) || !isOnlyFull(error, keeping)) throw error
      log.warn({ serviceId: definition.id }, 'the code does not fit into the fixed directory, so it runs with links')
      return LINKED
    }
  }

  /** A withdrawn version keeps an instance, which must not take the directory from the version that serves. */
  async #isPreferred({ definition, tenant }: Keeping): Promise<boolean> {
    const [first] = (await this.#host.readPreference?.(tenant.token, true))?.releases ?? []
    return first === undefined || first === definition.effective.release
  }

  /** A process that runs in its release directory may use a path that an earlier version has stored in the fixed one. */
  async #bringPaths(keeping: Keeping, start: PendingStart): Promise<void> {
    const paths = listBesideCode(keeping.paths)
    if (planFixedPaths(keeping.dataDirectory, paths) === undefined) return
    try {
      await this.#hold(keeping, KEEP_FILES, work => work.changePaths(paths))
    } catch (error) {
      if (!isTask(start) || !isOnlyFull(error, keeping)) throw error
    }
  }

  #hold(keeping: Keeping, action: string, use: (work: KeepWork, claim: Claim) => Promise<void>): Promise<void> {
    const { definition, tenant } = keeping
    const attempts = keeping.hasEnded ? this.#rescues : this.#attempts
    // A user who has chosen a copy must not wait for the pause after the attempt that asked for the choice.
    const key = [definition.id, ...(this.#notes.find(tenant)?.chosen ?? [])].join(' ')
    return attempts.run(key, action, signal => KeepWork.hold(this.#host, keeping, signal, use))
  }
}

/** A backup with `waiter run -- tar` expects the real files of a fixed directory, and would silently pack only links. */
function followLinks({ effective }: ServiceDefinition): Record<string, string> {
  return { TAR_OPTIONS: effective.env?.['TAR_OPTIONS'] ?? '--dereference --keep-directory-symlink' }
}

/** On a full disk, the owner needs a task to make room. */
function isTask({ isInstance, isReleaseStep }: PendingStart): boolean {
  return !isInstance && !isReleaseStep
}

function isOnlyFull(error: unknown, { dataDirectory }: Keeping): boolean {
  return error instanceof WaiterError && error.code === 'WTR_NO_SPACE' && !hasUnfinishedWork(dataDirectory)
}
