import { countOf, quoteWord } from '@waiter/base'
import type { DataProblem } from '@waiter/services'
import { KEPT_HOME } from '@waiter/services/data'
import { ALL_COPIES, NEWEST_COPY, NO_COPY, type TakenCopy } from './temporary-files.ts'

const COPIES_SHOWN_MAX = 8
const QUESTION = 'until you choose the copy of'

/** The files that earlier instances have left under a path, in one home directory or one release. */
export interface Copy {
  readonly id: string
  /** The version that has written it, if the host knows that. */
  readonly version?: string | undefined
  /** Unknown for the archive of a container. */
  readonly files?: number
  readonly bytes: number
  /** The time of the latest change, in the form of ISO 8601. */
  readonly changedAt: string
  /** Set if a tag or a trial may have written the copy: when the token's own service last started there, or 1970. */
  readonly servedAt?: string | undefined
  /** The same text for copies in which the application has written the same files. Undefined if that is unknown. */
  readonly content?: string
  /** True while an instance that can write to the files may run. */
  readonly isInUse: boolean
}

export interface CopyChoice<One extends Copy> {
  readonly token: string
  readonly path: string
  readonly copies: readonly One[]
  /** The other hosts that have noticed files under the path. */
  readonly otherHosts: readonly string[]
  /** The words with which the user has chosen. */
  readonly chosen: readonly string[]
}

interface Start<One extends Copy> {
  readonly kind: 'start'
  readonly copy: One | undefined
  /** The copies whose files are added to it, oldest first. */
  readonly later?: readonly One[]
  readonly taken: TakenCopy
}

export type CopyDecision<One extends Copy> = Start<One> | { readonly kind: 'wait'; readonly problem: DataProblem }

/** Decides with which files a kept path begins. Waiter never guesses among copies that differ. */
export function chooseCopy<One extends Copy>(input: CopyChoice<One>): CopyDecision<One> {
  const { token, path, otherHosts, chosen } = input
  const copies = input.copies.toSorted((a, b) => b.changedAt.localeCompare(a.changedAt))
  const startWith = (copy: One | undefined): Start<One> => ({
    kind: 'start',
    copy,
    taken: { path, copy: copy?.id ?? NO_COPY, newest: copy === copies[0] },
  })
  // The leader has chosen for the copies of one host. Only the owner may give up those of another.
  if (chosen.includes(ALL_COPIES) && otherHosts.length > 0)
    return { kind: 'wait', problem: askForChoice({ ...input, copies }) }
  const named = copies.find(({ id }) => chosen.includes(id))
  if (named === undefined && chosen.includes(NO_COPY)) return startWith(undefined)
  const isClear = otherHosts.length === 0 && new Set(copies.map(one => one.content ?? one)).size <= 1
  const [first, ...later] = copies.toReversed().sort((a, b) => rank(a).localeCompare(rank(b)))
  if (named === undefined && !isClear && chosen.includes(ALL_COPIES) && !copies.some(({ isInUse }) => isInUse))
    return path === KEPT_HOME ? startWith(copies[0]) : { ...startWith(first), later }
  const isOpen = isClear || chosen.includes(NEWEST_COPY) || chosen.includes(ALL_COPIES)
  const copy = named ?? (isOpen ? copies[0] : undefined)
  if (copy === undefined && !isClear) return { kind: 'wait', problem: askForChoice({ ...input, copies }) }
  // An equal copy may yet change.
  const rivals = named === undefined && (isClear || chosen.includes(ALL_COPIES)) ? copies : [copy]
  if (!rivals.some(one => one?.isInUse)) return startWith(copy)
  const message = `Waiter copies ${path} of ${token} to the data directory only after the instance that writes there has stopped.`
  const advice = `Let the old version stop first: waiter update ${quoteWord(token)} --single-instance true`
  return { kind: 'wait', problem: { code: 'data-unavailable', message, advice } }
}

/**
 * Returns the words that apply to one of a token's paths. If another host has files at any of them, `none` answers that
 * question. It must not also empty a path that Waiter chose, and whose data are all on this host.
 */
export function aimChoice(
  chosen: readonly string[],
  { hasOtherHosts, isContested, isAutomatic }: Record<'hasOtherHosts' | 'isContested' | 'isAutomatic', boolean>,
): readonly string[] {
  const isSpared = hasOtherHosts && isAutomatic && !isContested
  return isSpared ? chosen.map(word => (word === NO_COPY ? ALL_COPIES : word)) : chosen
}

/** The later copy wins, but what a tag or a trial writes does not make a copy later. */
function rank({ changedAt, servedAt = changedAt }: Copy): string {
  return servedAt < changedAt ? servedAt : changedAt
}

function askForChoice({ token, path, copies, otherHosts }: CopyChoice<Copy>): DataProblem {
  const describe = ({ id, version, files, bytes, changedAt }: Copy): string =>
    `${id} (${files === undefined ? '' : `${countOf(files, 'file')}, `}${countOf(bytes, 'byte')}, ${changedAt})` +
    (version === undefined ? '' : ` of version ${version}`)
  const listed = [
    ...copies.slice(0, COPIES_SHOWN_MAX).map(describe),
    ...otherHosts.map(host => `one on the host ${host}, which Waiter cannot fetch`),
  ]
  const caution =
    copies.length > 1
      ? 'The choice also applies to the other new paths, whose newest copy may be empty. '
      : `With ${NO_COPY}, the other new paths that you have named begin without their files too. `
  const words = copies.length === 0 ? NO_COPY : `COPY, where COPY is one of these names, ${NEWEST_COPY} or ${NO_COPY}`
  return {
    code: 'data-unavailable',
    message: `No instance of ${token} starts ${QUESTION} ${path} to keep: ${listed.join(', ')}.`,
    advice: `${caution}To choose: waiter data keep ${quoteWord(token)} --from ${words}.`,
  }
}

/** Returns true if a message asks for a choice that the words make. A host repeats it until the copy is complete. */
export function isAnsweredBy(message: string, chosen: readonly string[]): boolean {
  const isOffered = (word: string): boolean =>
    word === NO_COPY || (word === NEWEST_COPY ? /\d bytes?, /.test(message) : message.includes(` ${word} (`))
  return message.includes(QUESTION) && !chosen.includes(ALL_COPIES) && chosen.some(isOffered)
}

/** The copies that the host really took when the token started after a user's choice. */
export interface ChoiceOutcome {
  /** False if no first copy was made since the choice. */
  readonly used: boolean
  /** Hosts of 0.4.0 do not record what they take. */
  readonly taken: readonly TakenCopy[]
}

/** Says why kept paths have not begun with the chosen copies. A choice that repeats the earlier one is not a mistake. */
export function explainMissedChoice(
  token: string,
  chosen: readonly string[],
  { used, taken }: ChoiceOutcome,
): string | undefined {
  const names = chosen.filter(word => word !== NEWEST_COPY && word !== NO_COPY)
  const missed = names.filter(name => !taken.some(({ copy }) => copy === name))
  const fitsWord = ({ copy, newest }: TakenCopy): boolean => (chosen.includes(NO_COPY) ? copy === NO_COPY : newest)
  const fits = names.length > 0 ? missed.length === 0 : used || taken.every(fitsWord)
  if (taken.length === 0 ? used : fits) return undefined
  const begun = taken.map(
    ({ path, copy }) => `${path} has begun with ${copy === NO_COPY ? 'no copy' : `the copy ${copy}`}`,
  )
  return (
    `--from ${(missed.length > 0 ? missed : chosen).join(', ')} has no effect, because Waiter copies each path only once, ` +
    `and ${begun.join(', and ') || 'has done so already'}. To list other copies and bring one back: waiter data recover ${quoteWord(token)}`
  )
}

/** Without a record of what was taken, `newest` or `none` may only repeat the earlier choice, as in a script. */
export function isSurelyMissed(chosen: readonly string[], taken: readonly TakenCopy[]): boolean {
  return taken.length > 0 || chosen.some(word => word !== NEWEST_COPY && word !== NO_COPY)
}
