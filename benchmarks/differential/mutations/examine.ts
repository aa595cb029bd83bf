import { readRequest, readResponse } from '../read-message.ts'
import { forwardedTarget, readStrictly } from '../strict-reading.ts'
import { type BackendStream, OTHER_BODY, type Transcript } from './lane.ts'
import type { Mutation } from './mutate.ts'
import type { ForwardedResponse } from './tastes.ts'

/** The output that Waiter forwarded for a mutation. */
export interface Forwarded extends Pick<Mutation, 'index' | 'kind'> {
  /** To the backend; for mutated requests only. */
  readonly streams: readonly BackendStream[]
  /** To the client; for mutated responses only. */
  readonly responses: readonly ForwardedResponse[]
  /** Whole messages in them. */
  readonly messageCount: number
  /** The faults that a strict parse finds. */
  readonly faults: readonly string[]
}

/** Parses a transcript, and compares it with the input. */
export function examine(mutation: Mutation, transcript: Transcript): Forwarded {
  return mutation.kind === 'requests' ? examineRequests(mutation, transcript) : examineResponses(mutation, transcript)
}

function examineRequests({ index, kind, talk }: Mutation, { backendStreams, requests }: Transcript): Forwarded {
  const faults = requests.flatMap(({ flaws }) => flaws)
  for (const { bytes, isCut } of backendStreams) if (isCut) faults.push(...readRequest(lastRequest(bytes)).flaws)
  const got = requests.map(({ method, target, body }) => JSON.stringify([method, target, body]))
  const wanted = readStrictly(talk.bytes)
    .requests.filter(({ isComplete }) => isComplete)
    .map(request => JSON.stringify([request.method, forwardedTarget(request), request.body]))
  if (got.join() !== wanted.join()) {
    faults.push(`a strict reading finds ${wanted.join() || 'nothing'}, the backend got ${got.join() || 'nothing'}`)
  }
  return { index, kind, streams: backendStreams, responses: [], messageCount: requests.length, faults }
}

/** Returns the bytes after the complete requests. */
function lastRequest(bytes: string): string {
  let rest = bytes
  for (let read = readRequest(rest); read.isComplete && rest !== ''; read = readRequest(rest)) {
    rest = rest.slice(read.bytes)
  }
  return rest
}

/** The same on every day. */
const DATE = /^date: \w{3}, \d\d \w{3} \d{4} \d\d:\d\d:\d\d GMT\r$/gm

function examineResponses({ index, kind, talk }: Mutation, { answers, hasEnded, areAnswered }: Transcript): Forwarded {
  const faults: string[] = []
  const responses: ForwardedResponse[] = []
  const bodies: string[] = []
  let method = talk.bytes.toString('latin1').split(' ')[0] as string
  let rest = answers.replaceAll(DATE, 'date: Fri, 01 Jan 2027 00:00:00 GMT\r')
  while (rest !== '') {
    const read = readResponse(rest, method, hasEnded)
    faults.push(...read.flaws)
    const bytes = rest.slice(0, read.bytes)
    rest = rest.slice(read.bytes)
    const isOpen = read.keepsConnection || rest !== ''
    responses.push({ method, bytes, end: isOpen ? 'open' : hasEnded ? 'ended' : 'reset' })
    if (read.isComplete) bodies.push(read.body)
    method = 'GET'
  }
  const answeredCount = areAnswered.filter(isAnswered => isAnswered).length
  if (bodies.length !== answeredCount) {
    faults.push(`the client got ${bodies.length} whole responses, Waiter believes in ${answeredCount}`)
  }
  if (bodies.length > 1 && bodies[1] !== OTHER_BODY) {
    faults.push(`the next request was answered with ${JSON.stringify(bodies[1])}`)
  }
  return { index, kind, streams: [], responses, messageCount: bodies.length, faults }
}
