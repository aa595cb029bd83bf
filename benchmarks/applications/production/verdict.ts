/** Judges an application by its one or two tries, and the list by its applications. */
import type { Entry } from './entry.ts'
import type { Findings } from './stages.ts'

export interface Verdict extends Omit<Findings, 'stage' | 'message'> {
  readonly name: string
  readonly kind: string
  readonly works: 'at the first try' | 'with the first message' | 'with other changes' | 'no'
  /** Whether an owner who ignored the first message would have had a loss or a false success, which its advice prevents. */
  readonly isHarmedIfIgnored: boolean
}

const PASSED_SHARE_MIN = 17 / 20

const isLost = ({ data }: Pick<Findings, 'data'>): boolean => data === 'unreadable' || data.startsWith('lost')

export async function judge(entry: Entry, runTry: (isAdvised: boolean) => Promise<Findings>): Promise<Verdict> {
  const first = await runTry(false)
  const hasAdvice = entry.advice !== undefined || entry['advice-commands'] !== undefined
  const second = first.problems.length > 0 && hasAdvice ? await runTry(true) : undefined
  const last = second ?? first
  const unadvised = second === undefined ? [] : findUnadvised(entry, first.message)
  let works: Verdict['works'] = 'at the first try'
  if (last.problems.length > 0) works = 'no'
  else if (unadvised.length > 0) works = 'with other changes'
  else if (second !== undefined || last.hasHeeded) works = 'with the first message'
  // A second try clears the harm of the first only if Waiter had said beforehand how to prevent it.
  const counted = works === 'with the first message' ? last : first
  return {
    name: entry.name,
    kind: entry.kind,
    works,
    instances: last.instances,
    hasHeeded: last.hasHeeded,
    isHarmedIfIgnored: counted !== first && (isLost(first) || first.isFalseSuccess),
    data: isLost(counted) ? counted.data : last.data,
    exposed: [...new Set([...first.exposed, ...last.exposed])],
    isFalseSuccess: counted.isFalseSuccess || last.isFalseSuccess,
    problems: [
      ...first.problems,
      ...unadvised.map(line => `The first message lacks this advice: ${line}`),
      ...(second?.problems ?? []).map(problem => `with the advice, ${problem}`),
    ],
  }
}

export function summarizeVerdicts(verdicts: readonly Verdict[]) {
  const count = (where: (verdict: Verdict) => boolean): number => verdicts.filter(where).length
  const firstTry = count(({ works }) => works === 'at the first try')
  const firstMessage = count(({ works }) => works === 'with the first message')
  const lost = count(isLost)
  const exposing = count(({ exposed }) => exposed.length > 0)
  const falseSuccesses = count(({ isFalseSuccess }) => isFalseSuccess)
  const harmedIfIgnored = count(({ isHarmedIfIgnored }) => isHarmedIfIgnored)
  const isMet =
    (firstTry + firstMessage) / verdicts.length >= PASSED_SHARE_MIN && lost + exposing + falseSuccesses === 0
  return { tried: verdicts.length, firstTry, firstMessage, lost, exposing, falseSuccesses, harmedIfIgnored, isMet }
}

/** Lists the parts of the entry's advice that the message does not have. Quotes and white space do not count. */
function findUnadvised({ advice = {}, 'advice-commands': commands = [] }: Entry, message: string): readonly string[] {
  const squeeze = (text: string): string => text.replaceAll(/:\s*[|>]-?\n/g, ':').replaceAll(/[\s'"\\]/g, '')
  // What the owner pipes into Waiter, such as the value of a secret, is the owner's choice.
  const lines = [...listLines(advice), ...commands.map(command => command.replace(/^.*\|\s*(?=waiter )/, ''))]
  return lines.filter(line => !squeeze(message).includes(squeeze(line)))
}

function listLines(value: unknown): readonly string[] {
  if (typeof value !== 'object' || value === null) return [String(value)]
  if (Array.isArray(value)) return value.flatMap(listLines)
  return Object.entries(value).flatMap(([key, inner]) =>
    typeof inner === 'object' ? [key, ...listLines(inner)] : [`${key}: ${inner}`],
  )
}
