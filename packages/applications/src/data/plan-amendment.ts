// Decides what the leader adds to a token with `auto-keep`, so that the hosts' findings count whoever writes the token.
import type { Millis } from '@waiter/base'
import { type PreviousToken, type TokenRecord, tagsOf, tokenEtag, versionIdOf } from '@waiter/services'
import {
  findKeepConflict,
  findStore,
  findWishForInstances,
  isKeepable,
  KEPT_HOME,
  KEPT_PATHS_MAX,
  liesIn,
  listAutomaticPaths,
  overlaps,
  withChosenPaths,
} from '@waiter/services/data'
import { isDerived } from './file-worth.ts'
import {
  ALL_COPIES,
  listStartPaths,
  mayHoldServedData,
  NO_COPY,
  type NoticedPlace,
  recentPlacesOf,
  type TemporaryFilesRecord,
} from './temporary-files.ts'
import { splitAroundKept } from './written-files.ts'

/** A command follows its write through this many amendments. */
const ETAGS_MAX = 5

export interface AmendmentInput {
  readonly token: TokenRecord
  readonly notes: TemporaryFilesRecord
  /** The host of each instance of the latest version. */
  readonly instances: readonly string[]
  /** Set if that version is about to get a second instance: `anywhere` if the cluster has several hosts. */
  readonly grows?: 'here' | 'anywhere' | undefined
  /** The host that has the token's data directory, if that exists. */
  readonly dataHost?: string | undefined
  readonly nowMs: Millis
}

export interface Amendment {
  /** The token to store. Its etag changes only if its keys do. */
  readonly token: TokenRecord
  readonly paths: readonly string[]
  /** The copies with which these paths begin. */
  readonly chosen: readonly string[]
}

export function keepsByItself(token: PreviousToken): boolean {
  return token['auto-keep'] === true && token.release !== undefined && !token.image && token.keep?.length !== 0
}

/** Returns undefined if the token needs no change. A running version is restarted only if data is at stake. */
export function planAmendment(input: AmendmentInput): Amendment | undefined {
  const { token: given, notes, instances, nowMs } = input
  if (!keepsByItself(given)) return undefined
  const places = recentPlacesOf(notes, nowMs).filter(({ when }) => when !== undefined)
  const token = withStore(given, places.find(({ holds }) => holds)?.files[0])
  const unkept = findKeepConflict(token) === undefined ? listUnkept(input, places) : []
  const isDue = unkept.some(place => isAtStake(place, { ...input, token }))
  const added = isDue ? unkept.filter(place => place.when === 'serving' || isAtStake(place, input)) : []
  const named = [...new Set(added.map(({ path }) => path!))]
  const paths = named
    .filter(path => !named.some(other => other !== path && liesIn(path, other)))
    .slice(0, KEPT_PATHS_MAX - (token.keep?.length ?? 0))
  const needsSingle = findStore(token) !== undefined
  const lacksSingle =
    needsSingle && instances.length === 0 && token['data-directory'] && token['single-instance'] === false
  if (paths.length === 0 && !lacksSingle) return token === given ? undefined : { token, paths, chosen: [] }
  const home = added.findLast(({ path }) => path === KEPT_HOME)?.source
  const startPaths = listStartPaths(places, [...listAutomaticPaths(token), ...paths])
  const keys = withChosenPaths({ ...token }, paths, needsSingle, startPaths)
  const amended = { ...keys, 'last-update-time': nowMs } as TokenRecord
  const chosen = [...(notes.chosen ?? []).filter(word => word !== NO_COPY), ALL_COPIES, home ?? []].flat()
  return { token: inPlaceOf(token, amended), paths, chosen: [...new Set(chosen)] }
}

/** Lists the etags that a token's latest write had before the leader amended it. */
export function listAmendedEtags(token: TokenRecord): readonly string[] {
  const amended = token['version-tags']?.amended
  return amended?.to === tokenEtag(token) ? amended.from : []
}

function withStore(token: TokenRecord, store: string | undefined): TokenRecord {
  if (store === undefined || token['version-tags']?.store !== undefined) return token
  return { ...token, 'version-tags': { live: [], ended: [], ...token['version-tags'], store } }
}

/** A data directory is on one host. So if several have data, the owner must choose, as `waiter deploy` then asks. */
function listUnkept(input: AmendmentInput, places: readonly NoticedPlace[]): readonly NoticedPlace[] {
  const { token, notes, nowMs, dataHost } = input
  const keep = token.keep ?? []
  // The data directory has an earlier copy of a path that the owner has stopped keeping.
  const known = [...keep, ...(notes.taken ?? []).map(({ path }) => path)]
  const untimed = recentPlacesOf(notes, nowMs).filter(place => place.when === undefined && mayHoldServedData(place))
  const all = [...places.filter(place => hasData(place, places)), ...untimed]
    .filter(place => place.path !== KEPT_HOME || !findWishForInstances({ ...token }))
    .flatMap(place => splitAroundKept(place, keep).map(part => ({ ...place, ...part })))
    .filter(({ path }) => path !== null && isKeepable(path) && !known.some(one => overlaps(one, path)))
  const unkept = all.filter(({ when }) => when !== undefined)
  // Files that were left on another host cannot come along, and must not prevent the keeping of other paths.
  const isAlsoElsewhere = ({ path }: NoticedPlace): boolean =>
    all.some(one => one.host !== dataHost && mayHoldServedData(one) && overlaps(one.path!, path!))
  if (dataHost !== undefined) return unkept.filter(one => one.host === dataHost && !isAlsoElsewhere(one))
  const served = unkept.filter(({ when }) => when === 'serving')
  const [host, other] = new Set((served.length > 0 ? served : unkept).map(one => one.host))
  const isAlone = other === undefined && !all.some(one => one.when === undefined && one.host !== host)
  return isAlone ? unkept.filter(one => one.host === host) : []
}

/** Files that each start or each host writes again are no data. A HOME counts on any host, because instances do not share it. */
function hasData({ path, files, when, host }: NoticedPlace, all: readonly NoticedPlace[]): boolean {
  if (files.every(isDerived) || when === 'each-start') return false
  return when === 'serving' || (path !== KEPT_HOME && !all.some(one => one.path === path && one.host !== host))
}

/** Returns true if the next instance, or the present one, would not see the files. */
function isAtStake(place: NoticedPlace, { token, instances, grows }: AmendmentInput): boolean {
  const [isHome, isIdle] = [place.path === KEPT_HOME, instances.length === 0]
  const isLeft = isHome ? place.isEnded === true : place.source !== token.release
  if (place.when === 'start') return isLeft && isIdle
  // A HOME without a name was found after a restart of Waiter, and the running instances have done without it.
  if (isHome && place.source === undefined) return isIdle
  if (isLeft || isIdle || instances.some(host => host !== place.host) || (isHome && instances.length > 1)) return true
  return findStore(token) === undefined && (isHome ? grows !== undefined : grows === 'anywhere')
}

/** The amended write takes the place of the original, so that a rollback still leads to the code before. */
function inPlaceOf(original: TokenRecord, amended: TokenRecord): TokenRecord {
  const { previous: _, 'version-tags': __, ...write } = amended
  const live = tagsOf(original).map(tag =>
    tag.id === versionIdOf(original) ? { ...tag, id: versionIdOf(write), write } : tag,
  )
  const from = [tokenEtag(original), ...listAmendedEtags(original)].slice(0, ETAGS_MAX)
  const facts = { ended: [], ...original['version-tags'], live, amended: { from, to: tokenEtag(amended) } }
  return { ...amended, 'version-tags': facts }
}
