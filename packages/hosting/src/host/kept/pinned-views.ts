import { statSync } from 'node:fs'
import { join } from 'node:path'
import { attempt, BoundedMap, type InstanceId } from '@waiter/base'
import type { ServiceDefinition } from '@waiter/services'
import { listAutomaticPaths } from '@waiter/services/data'
import type { ReleaseHost } from '../releases/release-host.ts'
import { tenantOf } from '../releases/release-place.ts'
import { KeepWork } from './keep-work.ts'
import { describeKeeping } from './keeping.ts'
import { VIEWS_FOLDER } from './kept-layout.ts'
import { lookBelow } from './look-below.ts'
import { listBesideCode } from './plan-links.ts'
import { listDisplaced, locateShipment, nameShipment, readShipped, SHIPPED_FILE } from './shipped-state.ts'

/** How soon one version sees a file that another has written beside a release's own files. */
const POLL_MS = 500
const RETRY_MS = 5_000
const TICK_MS = 20
/** A directory that is forgotten is updated once more. */
const DIRECTORIES_MAX = 10_000

type Cause = 'start' | 'poll' | 'collect'

/** A service, with the kept paths that may have views. */
interface Viewer {
  readonly definition: ServiceDefinition
  readonly dataDirectory: string
  readonly paths: readonly string[]
}

/** The folders that decide about the views of a release directory, and their times before the last update. */
interface Watch {
  readonly folders: readonly string[]
  readonly times: string
}

/** Keeps the views of pinned services up to date (`view-files.ts`). A release without files in a kept path needs none. */
export class PinnedViews {
  readonly #host: ReleaseHost
  readonly #watches = new BoundedMap<string, Watch>(DIRECTORIES_MAX)
  readonly #running = new Set<InstanceId>()

  constructor(host: ReleaseHost) {
    this.#host = host
  }

  /** Brings the views of a pinned service up to date before it starts. */
  async update(definition: ServiceDefinition, dataDirectory: string | undefined): Promise<void> {
    const name = this.#host.directories.findUsedBy(tenantOf(definition), definition.id)
    if (name !== undefined && dataDirectory !== undefined)
      await this.#update(name, describePinned(definition, dataDirectory), 'start')
  }

  /**
   * Takes the files that pinned services have left in their views, as in a crash. The release whose files the kept paths
   * have gets its plain links back.
   */
  async collect(viewer: Viewer): Promise<void> {
    const [{ directories }, { definition }] = [this.#host, viewer]
    for (const name of directories.listOf(tenantOf(definition)))
      if (lookBelow(directories.pathOf(name), VIEWS_FOLDER) !== undefined)
        await this.#update(name, viewer, 'collect').catch(error => this.#warn(error, definition))
  }

  /** Updates the views while an instance runs, and once more after its end. */
  follow(id: InstanceId, definition: ServiceDefinition, dataDirectory: string | undefined): void {
    const { clock, directories, signal } = this.#host
    const name = directories.findUsedBy(tenantOf(definition), definition.id)
    if (name === undefined || dataDirectory === undefined || this.#running.has(id)) return
    const viewer = describePinned(definition, dataDirectory)
    if (this.#listPaths(name, viewer).length === 0) return
    this.#running.add(id)
    const poll = async (): Promise<void> => {
      const isLast = !this.#running.has(id)
      if (signal.aborted) return
      const isDone = await this.#update(name, viewer, isLast ? 'collect' : 'poll').then(
        () => true,
        error => this.#warn(error, definition),
      )
      if (!isLast) clock.schedule(isDone ? POLL_MS : RETRY_MS, () => void poll())
    }
    clock.schedule(POLL_MS, () => void poll())
  }

  forget(id: InstanceId): void {
    this.#running.delete(id)
  }

  #listPaths(name: string, { paths }: Viewer): readonly string[] {
    const release = this.#host.directories.pathOf(name)
    return paths.filter(path => listDisplaced(release, path).includes(path))
  }

  async #update(name: string, viewer: Viewer, cause: Cause): Promise<void> {
    const { definition, dataDirectory } = viewer
    const { directories, findIdentity, signal } = this.#host
    const isPinned = cause !== 'collect'
    const key = `${name} ${isPinned}`
    const known = this.#watches.get(key)
    const times = readTimes(known?.folders ?? [])
    if (cause !== 'start' && times === known?.times) return
    const shipment = locateShipment(directories, name)
    const paths = this.#listPaths(name, viewer)
    if (paths.length === 0) return
    const identity = await findIdentity(definition.effective['run-as-user'])
    const keeping = { ...describeKeeping(definition), identity, dataDirectory, release: undefined, isAlone: false }
    const folders = await KeepWork.hold(this.#host, keeping, signal, async work => {
      const shipped = readShipped(dataDirectory)
      const isShipped = (path: string): boolean => shipped.get(path) === nameShipment(shipment, path)
      const views = paths.map(path => ({ path, shipment, isPinned, isShipped: isShipped(path) }))
      return (await work.run([{ kind: 'view', views }])) as readonly string[]
    })
    this.#watches.setNewest(key, { folders: [join(dataDirectory, SHIPPED_FILE), ...folders], times })
  }

  #warn(err: unknown, { id }: ServiceDefinition): void {
    if (!this.#host.signal.aborted)
      this.#host.log.warn({ err, serviceId: id }, 'cannot share the kept paths with a pinned service')
  }
}

function describePinned(definition: ServiceDefinition, dataDirectory: string): Viewer {
  return { definition, dataDirectory, paths: listBesideCode(listAutomaticPaths(definition.effective)) }
}

/** A time within the last tick of the file system's clock may hide a further change, so it equals no other. */
function readTimes(folders: readonly string[]): string {
  const read = (folder: string): number | undefined => {
    const mtimeMs = attempt(() => statSync(folder).mtimeMs)
    return mtimeMs !== undefined && Math.abs(Date.now() - mtimeMs) < TICK_MS ? Math.random() : mtimeMs
  }
  return JSON.stringify(folders.map(read))
}
