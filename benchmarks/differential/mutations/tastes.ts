import { METHODS } from 'node:http'
import { readResponse } from '../read-message.ts'
import type { Judge } from './judges.ts'

/** One final response as a client got it, with the interim ones before it. */
export interface ForwardedResponse {
  readonly method: string
  readonly bytes: string
  /** The state of the connection afterwards. */
  readonly end: 'open' | 'ended' | 'reset'
}

/** Something that a judge does by its own taste, though it says nothing about which messages there are. */
interface Taste<Message> {
  /**
   * The parser that this applies to. Node stands behind the others when they read requests, so that its tastes are
   * theirs, too.
   */
  readonly judges: readonly Judge['name'][]
  readonly why: string
  /** Changes just that in a message. The judge still has to find the message, and its end. */
  suit(message: Message): Message
}

const REQUEST_TASTES: readonly Taste<string>[] = [
  {
    judges: ['Node', 'nginx', 'HAProxy'],
    why: 'Node refuses methods that are not on its list. To a proxy any token is a method (RFC 9110 §9.1).',
    suit: message => message.replace(/^[^ ]+(?= )/, method => (METHODS.includes(method) ? method : 'PATCH')),
  },
  {
    judges: ['Node', 'nginx', 'HAProxy'],
    why:
      'Behind a request to upgrade, judges drop what comes before they have answered. Waiter sends nothing then, but here ' +
      'they get all at once. HAProxy also refuses a WebSocket without its key.',
    suit: message => message.replace(/\r\nconnection: upgrade\r\nupgrade: [^\r\n]*(?=\r\n\r\n)/, ''),
  },
  {
    judges: ['nginx'],
    why: 'nginx refuses paths with a percent sign that encodes nothing, or NUL. To Waiter a path is text.',
    suit: message => message.replace(/^[^ ]+ [^ ?]+/, start => start.replaceAll(/%(?![\da-f]{2})|%00/gi, '_')),
  },
]

const RESPONSE_TASTES: readonly Taste<ForwardedResponse>[] = [
  {
    judges: ['nginx'],
    why: 'nginx before 1.29 waits for ever behind an interim response that it did not ask for.',
    suit: message => withoutInterim(message),
  },
  {
    judges: ['HAProxy'],
    why: 'HAProxy 2.6 lets its client wait when a response breaks off that has interim ones before it.',
    suit: message => {
      const { isComplete } = readResponse(message.bytes, message.method, message.end === 'ended')
      return isComplete ? message : withoutInterim(message)
    },
  },
  {
    judges: ['Node', 'HAProxy'],
    why: 'They close the connection behind an answer to HEAD that tells no length.',
    suit: message => {
      const isMeant = message.method === 'HEAD' && !/\r\n(?:content-length|transfer-encoding):/i.test(message.bytes)
      return isMeant ? { ...message, bytes: message.bytes.replace(/\r\n$/, 'Content-Length: 5\r\n\r\n') } : message
    },
  },
  {
    judges: ['HAProxy'],
    why: 'HAProxy takes a reset for the end of a body that ends with the connection. HTTP/1.0 clients have no other sign.',
    suit: message => (message.end === 'reset' ? { ...message, end: 'ended' } : message),
  },
]

function withoutInterim(message: ForwardedResponse): ForwardedResponse {
  const { interimBytes } = readResponse(message.bytes, message.method, true)
  return { ...message, bytes: message.bytes.slice(interimBytes) }
}

/** A request as this judge takes it. */
export function suitRequest(message: string, judge: Judge['name']): string {
  return suit(REQUEST_TASTES, message, judge)
}

/** A response as this judge takes it. */
export function suitResponse(message: ForwardedResponse, judge: Judge['name']): ForwardedResponse {
  return suit(RESPONSE_TASTES, message, judge)
}

function suit<Message>(tastes: readonly Taste<Message>[], message: Message, judge: Judge['name']): Message {
  return tastes.reduce((suited, taste) => (taste.judges.includes(judge) ? taste.suit(suited) : suited), message)
}
