import { PORT_MAX } from '@waiter/base'
import type { Address, Claim, MemberId, MemberState } from './member.ts'

const ID = /^[\x21-\x7e]{1,128}$/
const ADDRESS = /^(?:\[[0-9A-Fa-f:.%\w]{2,64}\]|[\w.-]{1,253}):\d{1,5}$/
/**
 * The highest incarnation number that a message may carry. It is below the largest safe integer, so a member can always
 * raise its own incarnation above a received one.
 */
const INCARNATION_MAX = 2 ** 52

const LETTERS: Readonly<Record<MemberState, string>> = { alive: 'a', suspect: 's', dead: 'd', left: 'l' }
const STATES: ReadonlyMap<unknown, MemberState> = new Map(
  Object.entries(LETTERS).map(([state, letter]) => [letter, state as MemberState]),
)

/** The error for a malformed message, which is dropped whole (W2). */
export class MalformedMessage extends Error {
  override readonly name: string = 'MalformedMessage'
}

/** @throws {MalformedMessage} */
export function parseJsonList(text: string): readonly unknown[] {
  let value: unknown
  try {
    value = JSON.parse(text)
  } catch {
    throw new MalformedMessage('not JSON')
  }
  return parseList(value, 'message')
}

/** @throws {MalformedMessage} */
export function parseList(
  value: unknown,
  what: string,
  lengthMax: number = Number.POSITIVE_INFINITY,
): readonly unknown[] {
  if (!Array.isArray(value) || value.length > lengthMax) throw new MalformedMessage(`${what} is no list, or too long`)
  return value
}

/** @throws {MalformedMessage} */
export function parseId(value: unknown): MemberId {
  if (typeof value !== 'string' || !isMemberId(value)) throw new MalformedMessage('bad member id')
  return value
}

/** Whether the text is a valid member id. */
export function isMemberId(text: string): boolean {
  return ID.test(text)
}

/** Whether the text is `host:port` with a port from 1 to 65535. */
export function isAddress(text: string): boolean {
  const port = Number(text.slice(text.lastIndexOf(':') + 1))
  return ADDRESS.test(text) && port > 0 && port <= PORT_MAX
}

/** @throws {MalformedMessage} */
export function parseAddress(value: unknown): Address {
  if (typeof value !== 'string' || !isAddress(value)) throw new MalformedMessage('bad address')
  return value
}

/** @throws {MalformedMessage} */
export function parseCount(value: unknown, max: number = INCARNATION_MAX): number {
  if (typeof value !== 'number' || !Number.isSafeInteger(value) || value < 0 || value > max) {
    throw new MalformedMessage('bad number')
  }
  return value
}

/** @throws {MalformedMessage} */
export function parseText(value: unknown, lengthMax: number): string {
  if (typeof value !== 'string' || value.length > lengthMax) throw new MalformedMessage('bad text')
  return value
}

/** @throws {MalformedMessage} */
export function parseClaims(value: unknown, countMax: number): Claim[] {
  return parseList(value, 'claims', countMax).map(item => {
    const [id, address, incarnation, letter, from] = parseList(item, 'claim', 5)
    const state = STATES.get(letter)
    if (state === undefined) throw new MalformedMessage('bad state')
    return {
      id: parseId(id),
      address: parseAddress(address),
      incarnation: parseCount(incarnation),
      state,
      from: parseId(from),
    }
  })
}

/** Converts a claim to its wire format. */
export function claimToWire({ id, address, incarnation, state, from }: Claim): readonly unknown[] {
  return [id, address, incarnation, LETTERS[state], from]
}
