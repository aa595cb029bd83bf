import { createReadStream } from 'node:fs'
import { basename, join } from 'node:path'
import { ALL_COPIES, aimChoice, chooseCopy, mayHoldServedData, type TakenCopy } from '@waiter/applications'
import type { ListedFile } from '@waiter/drivers/process-parts'
import { hashFiles, UPLOAD_LIMITS } from '@waiter/releases'
import { dataUnavailable } from '@waiter/schedulers'
import { DATA_PROBLEMS } from '@waiter/services'
import {
  KEPT_FOLDER,
  KEPT_HOME,
  liesIn,
  listAutomaticPaths,
  nameKept,
  overlaps,
  withoutSlash,
} from '@waiter/services/data'
import type { SetAside } from '../aside/set-aside.ts'
import type { Claim } from '../releases/claims.ts'
import type { ReleaseDirectories } from '../releases/release-directories.ts'
import type { ReleaseHost } from '../releases/release-host.ts'
import { nameTenant } from '../releases/release-place.ts'
import type { FileNotes } from './file-notes.ts'
import { type CopySources, describeServing, type FoundCopy, findCopies } from './find-copies.ts'
import { describeFixedCopy, findLabelInPlace, surveyInPlace } from './fixed-label.ts'
import { readFixedCode } from './fixed-state.ts'
import type { KeepOrder, Survey } from './keep-orders.ts'
import type { Keeping } from './keeping.ts'
import { FIXED_FOLDER } from './kept-layout.ts'
import { fetchLeftCopy, findLeftCopies, type LeftCopy } from './left-copies.ts'
import type { CopySource } from './merge-copies.ts'
import { isElsewhere, listInnerPaths } from './nested-state.ts'
import type { Origin } from './shipped-files.ts'
import { locateShipment } from './shipped-state.ts'

/** A directory gets its release when it is complete. The result of a release step arrives later than this. */
const UNPACKED_MS_MAX = 10

export type Fill = Extract<KeepOrder, { kind: 'fill' }> & {
  readonly taken: TakenCopy
  /** The names of the directories through which the first copy, or one that is set aside, may have stored paths. */
  readonly writtenIn: readonly string[]
}

/** Chooses the first copy of each path that has none. @throws WaiterError if the user must act first */
export async function planFills(
  sources: CopySources & { readonly host: ReleaseHost; readonly notes: FileNotes },
  keeping: Keeping,
  { names, written }: Survey,
  claim: Claim,
): Promise<readonly Fill[]> {
  const { tenant, dataDirectory, release } = keeping
  const paths = keeping.paths.filter(path => !names.includes(nameKept(path)))
  if (paths.length === 0) return []
  const immovable = names.filter(name => isElsewhere(dataDirectory, name.replaceAll('%', '/')))
  requireNoOverlap(join(dataDirectory, KEPT_FOLDER), immovable, tenant.token, paths)
  const { places = [], chosen: words = [], since = 0 } = (await sources.notes.read(tenant)) ?? {}
  const { directories } = sources
  const listElsewhere = (path: string) =>
    places.filter(one => one.host !== sources.host.hostId && one.path !== null && liesIn(one.path, path))
  // The filled paths count too, because a crash or a full disk may have ended an earlier attempt halfway.
  const hasOtherHosts = keeping.paths.some(path => listElsewhere(path).length > 0)
  const automatic = listAutomaticPaths(keeping.definition.effective)
  const orders: Fill[] = []
  for (const path of paths) {
    const isContested = listElsewhere(path).some(mayHoldServedData)
    const chosen = aimChoice(words, { hasOtherHosts, isContested, isAutomatic: automatic.includes(path) })
    const inner = listInnerPaths(dataDirectory, path)
    if (inner.length > 0 && !keeping.isAlone)
      throw dataUnavailable(DATA_PROBLEMS.nestedInUse(tenant.token, inner[0]!, path))
    // Old copies of what is already kept must not force a choice.
    const counts = (file: string): boolean => !inner.some(one => liesIn(file.replace(/-(?:wal|shm|journal)$/, ''), one))
    const elsewhere = listElsewhere(path).filter(one => counts(one.path!))
    const rivals = elsewhere.filter(one => !chosen.includes(ALL_COPIES) || mayHoldServedData(one))
    const otherHosts = [...new Set(rivals.map(({ host }) => host))]
    const find = async (isEnough?: (file: ListedFile) => boolean): Promise<readonly FoundCopy[]> => [
      ...(await findCopies(sources, tenant, path, chosen, counts, isEnough)),
      ...(path !== KEPT_HOME && written.includes(path)
        ? [await describeFixedCopy(directories.aside, keeping, path, isEnough)]
        : []),
    ]
    const glanced = await find(({ changedAtMs }) => changedAtMs >= since + 1)
    // This comes second, so that a directory which moves meanwhile is not missed.
    const left = await findLeftCopies(directories.aside, keeping, path, counts)
    // Requests are waiting, and only a choice among copies needs their sizes and times.
    const measured = glanced.length + left.length + otherHosts.length > 1 ? await find() : []
    const inPlace = glanced.map(one => measured.find(({ directory }) => directory === one.directory) ?? one)
    const copies = [...inPlace.filter(({ id }) => !left.some(one => one.id === id)), ...left]
      // The token's own service has written in the fixed directory, and not where the pinned services of its release run.
      .map(copy => (written.includes(path) && copy.servedAt ? { ...copy, ...describeServing(0) } : copy))
    // Nobody has asked for the files of a deleted token of this name.
    const own = copies.filter(({ changedAt }) => !chosen.includes(ALL_COPIES) || Date.parse(changedAt) >= since)
    const compared = await addContents(directories.aside, own, path)
    const decision = chooseCopy({ token: tenant.token, path, copies: compared, otherHosts, chosen })
    if (decision.kind === 'wait') throw dataUnavailable(decision.problem)
    const isRefused = path === KEPT_HOME || copies.some(({ directory }) => directory === release)
    const findLeft = (one: FoundCopy | undefined): LeftCopy | undefined => left.find(({ id }) => id === one?.id)
    const { copy, rest } = splitMerge(decision, one => !findLeft(one))
    const locate = async (found: FoundCopy): Promise<string> => {
      const [one, { id, directory }] = [findLeft(found), found]
      if (one === undefined) return directory
      const to = claim.makeDirectory(`copy${orders.length}-${id}`, keeping.identity)
      return await fetchLeftCopy(directories, one, { path, release: found === copy ? release : undefined, to })
    }
    const from = copy ? await locate(copy) : isRefused ? undefined : release
    const others = await Array.fromAsync(rest, async one => ({
      ...describeSource(directories, await locate(one)),
      servedAt: one.servedAt,
    }))
    const writtenIn = [from && basename(from), ...left.map(({ name }) => name)].filter(name => name !== undefined)
    const follows = path !== KEPT_HOME && automatic.includes(path)
    const origin = follows
      ? await findOrigin(sources.host, keeping, path, findLeft(copy) ? undefined : copy)
      : undefined
    orders.push({
      kind: 'fill',
      path,
      from,
      moves: copy !== undefined,
      release: describeSource(directories, from ?? '').release,
      servedAt: copy?.servedAt,
      origin,
      writtenIn,
      others,
      taken: decision.taken,
    })
  }
  return orders
}

/** A merge begins with a copy that is in its place, which tells its release's files from the written ones. */
function splitMerge(
  { copy, later }: { readonly copy: FoundCopy | undefined; readonly later?: readonly FoundCopy[] },
  isInPlace: (copy: FoundCopy) => boolean,
): { readonly copy: FoundCopy | undefined; readonly rest: readonly FoundCopy[] } {
  if (copy === undefined || later === undefined) return { copy, rest: [] }
  const first = [copy, ...later].find(isInPlace)
  return { copy: first, rest: [copy, ...later].filter(one => one !== first) }
}

function describeSource(directories: ReleaseDirectories, from: string): CopySource {
  const name = basename(from)
  return {
    from,
    release: from !== '' && from === directories.pathOf(name) ? locateShipment(directories, name) : undefined,
  }
}

/** Describes what the application has written in each copy, unless that is too much to compare. */
async function addContents(
  aside: SetAside,
  copies: readonly (FoundCopy | LeftCopy)[],
  path: string,
): Promise<readonly FoundCopy[]> {
  if (copies.length <= 1 || path === KEPT_HOME) return copies
  const within = ['', '-wal', '-journal'].map(end => withoutSlash(path) + end)
  const described: FoundCopy[] = []
  for (const copy of copies) {
    const label = findLabelInPlace(aside, copy.directory)
    const found = 'found' in copy ? copy.found : label && (await surveyInPlace(label, { within }))
    const files = found?.written.filter(({ kind }) => kind !== 'directory') ?? []
    const isKnown = found?.isComplete && files.length > 0 && files.every(({ digest }) => digest !== undefined)
    const digests = files.map(file => `${file.path} ${file.digest}`)
    described.push(isKnown ? { ...copy, content: digests.sort().join('\n') } : copy)
  }
  return described
}

/** @param copy a copy that is still in its place. Any other gets the release's files from the release that starts. */
async function findOrigin(
  host: ReleaseHost,
  { tenant, dataDirectory, release }: Keeping,
  path: string,
  copy: FoundCopy | undefined,
): Promise<Origin> {
  const { directories, findRecord, releases, log } = host
  const isFixed = copy?.directory === join(dataDirectory, FIXED_FOLDER)
  const written = basename(copy?.directory ?? release ?? '')
  const id = isFixed ? readFixedCode(dataDirectory)?.release : directories.findMarker(written)?.release
  const name = id && (isFixed ? directories.find(nameTenant(tenant.token, tenant.user), id) : written)
  const shipment = name ? locateShipment(directories, name) : undefined
  if (copy === undefined || id === undefined) return { shipment, uploaded: {} }
  try {
    const { build } = (await findRecord(id)) ?? {}
    const upload = await releases.get(build?.source ?? id, host.signal)
    const { files } = await hashFiles(createReadStream(upload.path), UPLOAD_LIMITS, file => liesIn(file, path))
    // In a directory that was unpacked with the files of a release step, those look like the release's own.
    const { arrivedAtMs = 0, completedAtMs = 0 } = (name && directories.findMarker(name)) || {}
    const hasStepFiles = build?.directoryName?.endsWith('-step') && arrivedAtMs - completedAtMs < UNPACKED_MS_MAX
    return { shipment: hasStepFiles ? undefined : shipment, uploaded: files }
  } catch (err) {
    log.warn({ err, token: tenant.token, path }, 'cannot tell which files of a release the application has deleted')
    return { shipment, uploaded: {} }
  }
}

/**
 * Where kept files cannot move, a path that contains an earlier one, or lies in it, would begin without them.
 *
 * @param names the entries of the folder
 */
export function requireNoOverlap(
  folder: string,
  names: readonly string[],
  token: string,
  paths: readonly string[],
): void {
  for (const name of names) {
    const earlier = name.replaceAll('%', '/')
    const path = paths.find(one => overlaps(one, earlier))
    if (path !== undefined) throw dataUnavailable(DATA_PROBLEMS.overlap(token, path, earlier, join(folder, name)))
  }
}
