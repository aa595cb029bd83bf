// Hosts notice the files that an application writes to a place which does not last, and keep a record of them.
import { DAY_MS, type Millis, md5, quoteWord } from '@waiter/base'
import { STORE_PREFIXES } from '@waiter/services'
import {
  isKeepable,
  isWaiterFile,
  KEPT_HOME,
  KEPT_PATHS_MAX,
  liesIn,
  overlaps,
  type TemporaryFilesNotice,
  type WrittenPlace,
} from '@waiter/services/data'
import { isClearlyData, isCompiled, isDerived } from './file-worth.ts'
import { splitAroundKept } from './written-files.ts'

/** A place is forgotten when no instance has written to it for this long. */
const PLACE_KEPT_MS = 30 * DAY_MS
/** A record also has places that have been kept since. Beside them, it must show that more places are left than `keep` takes. */
const PLACES_MAX = 3 * KEPT_PATHS_MAX
export const EXAMPLES_MAX = 3
const FILES_SHOWN_MAX = 5
const FILE_CHARS_MAX = 120
const ASIDE_NOTES_MAX = 20
const TRAITS = ['holds', 'when', 'source', 'isEnded', 'start'] as const

/** The words with which a user chooses among copies without naming one. */
export const NEWEST_COPY = 'newest'
export const NO_COPY = 'none'
/** The leader's word for all copies taken together, in which the newest wins for each file. */
export const ALL_COPIES = 'all'

/** A place as a host has just seen it. */
export interface SeenPlace extends WrittenPlace {
  /** The release beside which the files are, or the id of the HOME that has them. */
  readonly source?: string | undefined
  /** True if the instance with that HOME has ended. */
  readonly isEnded?: true | undefined
  /** With `when: start`, the beginning and the end of the earliest start that has written one of the files. */
  readonly start?: readonly [Millis, Millis] | undefined
}

export interface NoticedPlace extends SeenPlace {
  readonly host: string
  readonly 'seen-at': Millis
}

/** Data that a host has set aside, or has dropped. */
export interface AsideNote {
  readonly host: string
  /** The owner of the token when the files were written. */
  readonly owner: string
  readonly dropped: boolean
  readonly files: readonly string[]
  readonly until: Millis
}

/** The services of one token that run as one user. They share releases, and may read each other's files. */
export interface Tenant {
  readonly token: string
  readonly user: string
}

export interface TemporaryFilesRecord extends Tenant {
  readonly places?: readonly NoticedPlace[]
  readonly aside?: readonly AsideNote[] | undefined
  /** The latest request that hosts look at running instances, and how many each host has looked at since. */
  readonly look?: {
    readonly id: string
    readonly instances: Readonly<Record<string, number>>
    /** The wall-clock time until which a router waits for the hosts. */
    readonly untilMs?: number
  }
  /** The copies that the user has chosen for the next first copy. */
  readonly chosen?: readonly string[] | undefined
  readonly taken?: readonly TakenCopy[]
  /** The files in automatically kept paths that both the latest release and the application have changed. */
  readonly conflicts?: readonly string[] | undefined
  /** The paths in which the next start gives the release's files precedence over the application's. */
  readonly take?: readonly string[] | undefined
  /** When a new token has replaced a deleted one whose files it does not get. */
  readonly since?: Millis
}

/** The copy with which a kept path has begun. */
export interface TakenCopy {
  readonly path: string
  /** The name of the copy, or `none`. */
  readonly copy: string
  /** Whether the word `newest` would have had the same result. */
  readonly newest: boolean
}

/** Records first copies. The user's choice ends with them, because it must not decide about a path that is added later. */
export function noteTaken(record: TemporaryFilesRecord, taken: readonly TakenCopy[]): TemporaryFilesRecord {
  const others = (record.taken ?? []).filter(({ path }) => !taken.some(one => one.path === path))
  return { ...record, chosen: undefined, taken: [...taken, ...others].slice(0, KEPT_PATHS_MAX) }
}

export function temporaryFilesKeyOf({ token, user }: Tenant): string {
  return STORE_PREFIXES.temporaryFiles + md5(JSON.stringify([token, user]))
}

/** Leaves out the places to which no instance has written for long. They stay in the record until a host has news. */
export function recentPlacesOf({ places = [] }: TemporaryFilesRecord, nowMs: Millis): readonly NoticedPlace[] {
  return places.filter(place => nowMs - place['seen-at'] < PLACE_KEPT_MS)
}

/** Adds what a host has seen. The result equals the record unless there is news, so that most stops write nothing. */
export function addPlaces(
  record: TemporaryFilesRecord,
  seen: readonly SeenPlace[],
  { host, nowMs }: { readonly host: string; readonly nowMs: Millis },
): TemporaryFilesRecord {
  const known = recentPlacesOf(record, nowMs)
  const isSame = (place: NoticedPlace, { path }: WrittenPlace): boolean => place.host === host && place.path === path
  const news = seen.flatMap(one => {
    const before = known.find(place => isSame(place, one))
    const place = before === undefined ? one : mergeLooks(before, one)
    const isKnown = before !== undefined && TRAITS.every(key => String(before[key]) === String(place[key]))
    const isAsGood = isKnown && countData(before) >= countData(showPlace(place))
    return isAsGood && nowMs - before['seen-at'] < DAY_MS ? [] : place
  })
  if (news.length === 0) return record
  const added = news.map(place => ({ ...place, ...showPlace(place), host, 'seen-at': nowMs }))
  const others = known.filter(place => !news.some(one => isSame(place, one)))
  // Files that are no data must not take the room of those that are, nor places that no host sees any more.
  const all = [...others, ...added]
  const ranked = all.toSorted((a, b) => +mayHaveData(b) - +mayHaveData(a) || b['seen-at'] - a['seen-at'])
  const kept = new Set(ranked.slice(0, PLACES_MAX))
  return { ...record, places: all.filter(place => kept.has(place)).sort((a, b) => +mayHaveData(b) - +mayHaveData(a)) }
}

/** A write of a serving instance still counts, whatever later starts write there. */
function mergeLooks(before: SeenPlace, now: SeenPlace): SeenPlace {
  const isHome = now.path === KEPT_HOME
  if (before.when === 'serving' && now.when !== 'serving') return before
  if (before.when === 'serving') {
    const stays = before.holds !== undefined && !(now.holds === 'database' && before.holds === 'store')
    return {
      ...now,
      ...(stays && { holds: before.holds, files: before.files }),
      ...(!isHome && { source: before.source }),
    }
  }
  if (now.when !== 'start' || isHome) return now
  const isAgain = before.source === now.source && now.start![0] > (before.start?.[1] ?? Number.POSITIVE_INFINITY)
  const isKnown = before.when === 'each-start' && String(before.files) === String(showPlace(now).files)
  return isAgain || isKnown ? { path: now.path, files: now.files, when: 'each-start' } : now
}

/** A host of an earlier release does not tell when files were written, so they may come from requests. */
export function mayHoldServedData(place: WrittenPlace): boolean {
  return place.when !== 'start' && mayHaveData(place)
}

function mayHaveData({ files, when }: WrittenPlace): boolean {
  return when !== 'each-start' && !files.every(isDerived)
}

/**
 * Describes the files that the token does not keep. Returns undefined if there are none, or if an empty `keep` says that
 * the user wants none.
 */
export function describeTemporaryFiles(
  token: string,
  places: readonly WrittenPlace[],
  keep: readonly string[] | undefined,
  isAutoKept = false,
): TemporaryFilesNotice | undefined {
  const isKept = ({ path }: WrittenPlace): boolean => path !== null && (keep ?? []).some(kept => liesIn(path, kept))
  const split = places
    .filter(({ when, files }) => when !== 'each-start' && !files.every(isCompiled))
    .flatMap(place => splitAroundKept(place, keep ?? []))
  // The records of 0.4.0 name the markers of a release line.
  const left = keep?.length === 0 ? [] : split.filter(place => !isKept(place) && !isWaiterFile(place.path ?? ''))
  if (left.length === 0) return undefined
  const named = [...new Set(left.flatMap(({ path }) => (path !== null && isKeepable(path) ? path : [])))]
  const paths = named.filter(path => !named.some(other => other !== path && liesIn(path, other))).sort()
  const all = [...new Set(left.flatMap(place => pickExamples(place.files)))]
  const files = all.slice(0, FILES_SHOWN_MAX)
  const endsWithInstance = left.some(({ path, files }) => path === KEPT_HOME || files[0]?.startsWith('/'))
  const end = endsWithInstance ? 'when the instance stops' : 'with the next release'
  const remedy =
    paths.length > 0
      ? 'Keep them in a data directory.'
      : 'Set data-directory: true, and let the application write to $WAITER_DATA.'
  const message =
    isAutoKept && paths.length > 0 && (!endsWithInstance || left.every(({ when }) => when === 'serving'))
      ? `The application has written files, such as ${files.join(', ')}. Waiter keeps those with data before another instance needs them. You can keep them now.`
      : `The application has written files that are lost ${end}, such as ${files.join(', ')}. ${remedy}`
  return {
    places: left.map(showPlace),
    message,
    command: paths.length === 0 ? null : renderKeepCommand(token, paths),
  }
}

/** Lists the places in these paths at which hosts have noticed a database or a store. */
export function listKeptStores(places: readonly WrittenPlace[], keep: readonly string[]): readonly WrittenPlace[] {
  return places.filter(({ path, holds }) => holds && keep.some(one => liesIn(path ?? '', one))).map(showPlace)
}

/** Lists those of the paths at which hosts have seen only starts write. A name such as `uploads` promises more. */
export function listStartPaths(places: readonly WrittenPlace[], paths: readonly string[]): readonly string[] {
  return paths.filter(path => {
    const own = places.filter(place => place.path !== null && overlaps(place.path, path))
    return own.length > 0 && own.every(place => isOfStarts(place) && !isClearlyData(place))
  })
}

function isOfStarts({ when }: WrittenPlace): boolean {
  return when === 'start' || when === 'each-start'
}

export function replaceAsideNotes(
  record: TemporaryFilesRecord,
  host: string,
  notes: readonly AsideNote[],
): TemporaryFilesRecord {
  const others = record.aside?.filter(note => note.host !== host) ?? []
  const aside = [...notes.map(note => ({ ...note, files: pickExamples(note.files) })), ...others]
  return { ...record, aside: aside.length === 0 ? undefined : aside.slice(0, ASIDE_NOTES_MAX) }
}

/** Describes the files that a token would lose, and those of its present owner that hosts have set aside or dropped. */
export function describeFilesOf(
  {
    name,
    owner,
    keep,
    isAutoKept,
  }: {
    readonly isAutoKept?: boolean | undefined
    readonly name: string
    readonly owner: string | undefined
    readonly keep: readonly string[] | undefined
  },
  record: TemporaryFilesRecord,
  nowMs: Millis,
): TemporaryFilesNotice | undefined {
  const notice = describeTemporaryFiles(name, recentPlacesOf(record, nowMs), keep, isAutoKept)
  const notes = record.aside?.filter(note => note.owner === owner && note.until > nowMs) ?? []
  if (notes.length === 0 || keep?.length === 0) return notice
  const sentences = Array.from(
    Map.groupBy(notes, note => note.dropped),
    ([dropped, some]) => {
      const files = [...new Set(some.flatMap(note => note.files))].slice(0, FILES_SHOWN_MAX).join(', ')
      return `Files that the application wrote earlier ${dropped ? 'were dropped for lack of space' : 'are set aside for a week'}, such as ${files}.`
    },
  )
  const [message, command] = [sentences.join(' '), `waiter data recover ${quoteArgument(name)}`]
  if (notice === undefined) return { places: [], message, command }
  if (notes.every(note => note.dropped))
    return { ...notice, message: `${message} The command "${command}" lists them. ${notice.message}` }
  // Keeping a path does not bring back what was set aside, whereas bringing it back also keeps the path.
  const rest =
    notice.command === null ? notice.message : `To keep only the files that are still in place: ${notice.command}`
  return { places: notice.places, message: `${message} ${rest}`, command }
}

export function renderKeepCommand(token: string, paths: readonly string[]): string {
  return `waiter data keep ${[token, ...paths].map(quoteArgument).join(' ')}`
}

function quoteArgument(word: string): string {
  return quoteWord(word.startsWith('-') ? `./${word}` : word)
}

/** Returns what holds for several places taken together. */
export function mergeTraits(places: readonly WrittenPlace[]): Pick<WrittenPlace, 'holds' | 'when'> {
  const holds = (['database', 'store'] as const).find(kind => places.some(place => place.holds === kind))
  const when = (['serving', 'start', 'each-start'] as const).find(kind => places.some(place => place.when === kind))
  return { ...(holds && { holds }), ...(when && { when }) }
}

function countData({ files }: WrittenPlace): number {
  return files.filter(file => !isDerived(file)).length
}

function showPlace(place: WrittenPlace): WrittenPlace {
  // A deployment judges a place by these few files, so caches must not take their room.
  const { data = [], derived = [] } = Object.groupBy(place.files, file => (isDerived(file) ? 'derived' : 'data'))
  return { path: place.path, files: pickExamples([...data, ...derived]), ...mergeTraits([place]) }
}

/** The names come from the application, so they are made safe to print. */
function pickExamples(files: readonly string[]): readonly string[] {
  const clean = (file: string): string => file.slice(0, FILE_CHARS_MAX).toWellFormed().replace(/\p{C}/gu, '?')
  return files.slice(0, EXAMPLES_MAX).map(clean)
}
