import { utf8Length } from '@waiter/base'
import type { TokenRecord } from '../model/token.ts'
import { STORE_PREFIXES } from '../store-keys.ts'

/** Control nodes send summaries to the routers of other releases. Raise this if their meaning changes. */
const FORMAT = 1
/** A process must act on a token with one of these in its history, even if the token gets no request. */
const NEEDS_ATTENTION =
  /"(?:always-on":true|schedule":\[\{|deleted":true|kubernetes-object":|links":\{|expires-after-hours":)/

/** The facts that a starting process needs about a live token which does nothing until it gets a request. */
export interface TokenSummary {
  readonly writtenAtMs: number
  /** The record's size in the store. */
  readonly bytes: number
  readonly owner: string
  readonly editor: TokenRecord['editor']
  readonly hosts: TokenRecord['hosts']
}

/** A summary is kept as an array, because every process loads those of all tokens. */
type Row = readonly [format: number, writtenAtMs: number, bytes: number, owner: string, rare?: Partial<TokenSummary>]

/** Returns what the store keeps beside a token's text, or undefined if every process has to read the token itself. */
export function summarizeToken({ key, value: text }: { readonly key: string; readonly value: string }): unknown {
  if (!key.startsWith(STORE_PREFIXES.tokens) || NEEDS_ATTENTION.test(text)) return undefined
  try {
    const { owner, editor, hosts, 'last-update-time': writtenAtMs = 0 } = JSON.parse(text) as TokenRecord
    const areHostsValid = hosts === undefined || hosts.every(host => typeof host === 'string')
    if (typeof owner !== 'string' || !areHostsValid) return undefined
    const row: Row = [FORMAT, writtenAtMs, utf8Length(text), owner]
    return editor === undefined && hosts === undefined ? row : [...row, { editor, hosts }]
  } catch {
    return undefined
  }
}

/** Returns false if the entry's summary shows that its token has no name for which a certificate could be ordered. */
export function mayHaveDomain(entry: { readonly key: string; readonly summary?: unknown }): boolean {
  const summary = readTokenSummary(entry)
  return summary === undefined || summary.hosts !== undefined || entry.key.includes('.')
}

/** Returns the summary of a store entry, if it has one that this release understands. */
export function readTokenSummary(entry: { readonly summary?: unknown }): TokenSummary | undefined {
  const row = entry.summary as Row | undefined
  if (row?.[0] !== FORMAT) return undefined
  return { writtenAtMs: row[1], bytes: row[2], owner: row[3], editor: row[4]?.editor, hosts: row[4]?.hosts }
}
