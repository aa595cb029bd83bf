import type { Link } from '../model/link.ts'
import type { PreviousToken } from '../model/token.ts'
import { splitVersionName } from './version-names.ts'

export function listLinks({ links = {} }: Pick<PreviousToken, 'links'>): readonly Link[] {
  return Object.entries(links).map(([variable, target]) => ({ variable, ...readTarget(target) }))
}

export function readTarget(target: string): Omit<Link, 'variable'> {
  const address = splitVersionName(target)
  return { target, callee: address?.base ?? target, tag: address?.selector }
}

/** Lists the tokens, and the addresses of tags, that start together with a token. */
export function listWoken({ wakes = [], links = {} }: Pick<PreviousToken, 'links' | 'wakes'> = {}): readonly string[] {
  return [...wakes, ...Object.values(links)]
}
