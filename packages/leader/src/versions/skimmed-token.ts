import type { Millis } from '@waiter/base'
import type { TokenRecord } from '@waiter/services'
import type { LazyRecord } from '@waiter/store/port'

const MENTIONS = {
  alwaysOn: { bit: 1, part: '"always-on":true' },
  schedule: { bit: 2, part: '"schedule":[{' },
  previous: { bit: 4, part: '"previous":' },
  deleted: { bit: 8, part: '"deleted":true' },
  expiry: { bit: 16, part: '"expires-after-hours":' },
} as const
const ALL_MENTIONS = Object.values(MENTIONS)

export type Mention = 'alwaysOn' | 'schedule' | 'previous' | 'deleted' | 'expiry'

/** A stored token, with what a new leader asks about every token. The answers need no unpacking and no parsing. */
export class SkimmedToken {
  readonly record: LazyRecord<TokenRecord>
  /** The token's `last-update-time`. */
  readonly writtenAtMs: Millis
  readonly #bits: number

  constructor(text: string, record: LazyRecord<TokenRecord>) {
    this.record = record
    this.writtenAtMs = Number(/"last-update-time":(\d+)/.exec(text)?.[1])
    this.#bits = ALL_MENTIONS.reduce((bits, { bit, part }) => (text.includes(part) ? bits | bit : bits), 0)
  }

  /** Returns true if the token or its history has this setting. */
  mentions(mention: Mention): boolean {
    return (this.#bits & MENTIONS[mention].bit) !== 0
  }
}
