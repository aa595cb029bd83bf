import { examine, type Forwarded } from './examine.ts'
import { Judgement } from './judgement.ts'
import { type BackendStream, Lane } from './lane.ts'
import { mutate } from './mutate.ts'
import type { ForwardedResponse } from './tastes.ts'

/** Which mutations to try. */
export interface MutationOptions {
  readonly seed: number
  /** Index of the first one. */
  readonly first: number
  readonly count: number
  /** Gets progress reports. */
  readonly print?: (line: string) => void
}

/** One mutation that went wrong; its index and the seed make it again. */
export interface MutationFailure {
  readonly index: number
  readonly text: string
}

/** The result of a run. */
export interface MutationResult {
  /** Fewer than wanted when too many failed. */
  readonly count: number
  /** Whole messages that Waiter forwarded. */
  readonly requests: number
  readonly responses: number
  /** Different streams among what it forwarded (the requests of a connection, or one response): each judge has read these. */
  readonly judged: number
  readonly failures: readonly MutationFailure[]
}

const LANES = 16
/** Forwarded together, then judged together. */
const BLOCK = 2_000
const FAILURES_MAX = 100
/** This many judged messages are remembered, so that they are not judged again. */
const KNOWN_MAX = 500_000

/** Lets Waiter forward mutations, and Node, nginx and HAProxy read what it forwards. */
export async function runMutations({ seed, first, count, print }: MutationOptions): Promise<MutationResult> {
  const judgement = await Judgement.start()
  const lanes = await Promise.all(Array.from({ length: Math.min(LANES, count) }, () => Lane.start()))
  const known = new Set<string>()
  const failures: MutationFailure[] = []
  let [done, requests, responses, judged] = [0, 0, 0, 0]
  try {
    while (done < count && failures.length < FAILURES_MAX) {
      const from = first + done
      done = Math.min(count, done + BLOCK)
      const block = await forwardAll(lanes, { seed, from, to: first + done })
      for (const { index, kind, messageCount, faults } of block) {
        if (kind === 'requests') requests += messageCount
        else responses += messageCount
        for (const text of faults) failures.push({ index, text })
      }
      const indexes = chooseNew(block, known)
      judged += indexes.size
      const subjects = [...indexes.keys()]
      const verdicts = await judgement.judge(subjects.filter(isStream), subjects.filter(isResponse))
      for (const { subject, text } of verdicts) failures.push({ index: indexes.get(subject) as number, text })
      print?.(`${done} of ${count} mutations, ${failures.length} failures`)
    }
  } finally {
    await Promise.all([judgement.stop(), ...lanes.map(lane => lane.stop())])
  }
  return { count: done, requests, responses, judged, failures: failures.sort((a, b) => a.index - b.index) }
}

async function forwardAll(
  lanes: Lane[],
  { seed, from, to }: { seed: number; from: number; to: number },
): Promise<Forwarded[]> {
  const block: Forwarded[] = []
  let next = from
  const work = async (_: Lane, place: number): Promise<void> => {
    while (next < to) {
      const mutation = mutate(seed, next++)
      const lane = lanes[place] as Lane
      try {
        block.push(examine(mutation, await lane.talk(mutation.talk)))
      } catch (error) {
        const { index, kind } = mutation
        const faults = [(error as Error).message]
        block.push({ index, kind, streams: [], responses: [], messageCount: 0, faults })
        // Leftovers of this talk must not affect the next one.
        lanes[place] = await Lane.start()
        await lane.stop()
      }
    }
  }
  await Promise.all(lanes.map(work))
  return block
}

type Subject = BackendStream | ForwardedResponse

const isStream = (subject: Subject): subject is BackendStream => 'isCut' in subject
const isResponse = (subject: Subject): subject is ForwardedResponse => 'method' in subject

/** Selects the messages that have not been judged, each with the index of its mutation. */
function chooseNew(block: readonly Forwarded[], known: Set<string>): Map<Subject, number> {
  const chosen = new Map<Subject, number>()
  for (const { index, streams, responses } of block) {
    for (const subject of [...streams, ...responses]) {
      const key = Object.values(subject).join()
      if (known.has(key)) continue
      if (known.size < KNOWN_MAX) known.add(key)
      chosen.set(subject, index)
    }
  }
  return chosen
}
