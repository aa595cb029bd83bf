import { basename, join } from 'node:path'
import { chooseCopy, type TakenCopy } from '@waiter/applications'
import { dataUnavailable } from '@waiter/schedulers'
import { DATA_PROBLEMS } from '@waiter/services'
import { KEPT_FOLDER, KEPT_HOME, liesIn, nameKept, overlaps } from '@waiter/services/data'
import type { Claim } from '../releases/claims.ts'
import type { FileNotes } from './file-notes.ts'
import { type CopySources, findCopies } from './find-copies.ts'
import { describeFixedCopy } from './fixed-label.ts'
import type { KeepOrder, Survey } from './keep-orders.ts'
import type { Keeping } from './keeping.ts'
import { fetchLeftCopy, findLeftCopies } from './left-copies.ts'
import { isElsewhere, listInnerPaths } from './nested-state.ts'

export type Fill = Extract<KeepOrder, { kind: 'fill' }> & {
  readonly taken: TakenCopy
  /** The names of the directories through which the first copy, or one that is set aside, may have stored paths. */
  readonly writtenIn: readonly string[]
}

/** Chooses the first copy of each path that has none. @throws WaiterError if the user must act first */
export async function planFills(
  sources: CopySources & { readonly hostId: string; readonly notes: FileNotes },
  keeping: Keeping,
  { names, written }: Survey,
  claim: Claim,
): Promise<readonly Fill[]> {
  const { tenant, dataDirectory, release } = keeping
  const paths = keeping.paths.filter(path => !names.includes(nameKept(path)))
  if (paths.length === 0) return []
  const immovable = names.filter(name => isElsewhere(dataDirectory, name.replaceAll('%', '/')))
  requireNoOverlap(join(dataDirectory, KEPT_FOLDER), immovable, tenant.token, paths)
  const { places = [], chosen = [] } = (await sources.notes.read(tenant)) ?? {}
  const { directories } = sources
  const orders: Fill[] = []
  for (const path of paths) {
    const inner = listInnerPaths(dataDirectory, path)
    if (inner.length > 0 && !keeping.isAlone)
      throw dataUnavailable(DATA_PROBLEMS.nestedInUse(tenant.token, inner[0]!, path))
    // Old copies of what is already kept must not force a choice.
    const counts = (file: string): boolean => !inner.some(one => liesIn(file.replace(/-(?:wal|shm|journal)$/, ''), one))
    const elsewhere = places.filter(
      one => one.host !== sources.hostId && one.path !== null && liesIn(one.path, path) && counts(one.path),
    )
    const otherHosts = [...new Set(elsewhere.map(({ host }) => host))]
    const inFixed =
      path !== KEPT_HOME && written.includes(path) ? [await describeFixedCopy(directories.aside, keeping, path)] : []
    const inPlace = [...(await findCopies(sources, tenant, path, chosen, counts)), ...inFixed]
    // This comes second, so that a directory which moves meanwhile is not missed.
    const left = await findLeftCopies(directories.aside, keeping, path, counts)
    const copies = [...inPlace.filter(({ id }) => !left.some(one => one.id === id)), ...left]
    const decision = chooseCopy({ token: tenant.token, path, copies, otherHosts, chosen })
    if (decision.kind === 'wait') throw dataUnavailable(decision.problem)
    const isRefused = path === KEPT_HOME || copies.some(({ directory }) => directory === release)
    const { copy } = decision
    const leftCopy = left.find(one => one === copy)
    const from = leftCopy
      ? await fetchLeftCopy(directories, leftCopy, {
          path,
          release,
          to: claim.makeDirectory(`copy${orders.length}`, keeping.identity),
        })
      : (copy?.directory ?? (isRefused ? undefined : release))
    const writtenIn = [from && basename(from), ...left.map(({ name }) => name)].filter(name => name !== undefined)
    orders.push({ kind: 'fill', path, from, writtenIn, taken: decision.taken })
  }
  return orders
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
