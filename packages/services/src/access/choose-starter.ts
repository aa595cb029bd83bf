import type { ServicesConfig } from '../config.ts'
import { type PreviousToken, type TokenRecord, writesOf } from '../model/token.ts'
import { canonicalJson, type JsonObject, ownValue } from '../values/json.ts'
import type { Entitlements } from './entitlements.ts'
import { WHAT_PODS_RUN, WHAT_RUNS } from './env-access.ts'

interface StarterContext {
  readonly requester: string
  readonly entitlements: Entitlements
  readonly config: Pick<ServicesConfig, 'oneUser'>
}

/**
 * Chooses whose service a requester starts who does not want to lend an account to the token (rule U9). Returns
 * undefined for the requester's own.
 */
export function chooseStarter(record: TokenRecord, context: StarterContext): string | undefined {
  const { requester, entitlements, config } = context
  const { owner, editor, 'run-as-user': user = '*' } = record
  if (user !== '*' || config.oneUser !== undefined || !entitlements.mayAdminister(requester)) return undefined
  const name = entitlements.nameOf(requester)
  const writes = writesOf(record)
  const isTrusted = (one: string): boolean => one === owner || one === name || entitlements.mayAdminister(one)
  const isEditorTrusted = listAuthors(writes, ['editor']).every(isTrusted)
  // Anybody can write a token and give it away, so being its owner does not mean having agreed to its command or editor.
  const authors = listAuthors(writes, [...WHAT_RUNS, ...WHAT_PODS_RUN])
  const stranger = authors.find(one => !isTrusted(one) && !(one === editor && isEditorTrusted))
  const starter = stranger ?? owner
  return starter === name ? undefined : starter
}

/** Lists who gave these keys their present values, the latest first. The oldest known write stands for earlier ones. */
function listAuthors(writes: readonly PreviousToken[], keys: readonly string[]): readonly string[] {
  const changes = keys.map(key => {
    const values = writes.map(write => canonicalJson(ownValue(write as JsonObject, key) ?? null))
    return values[0] === 'null' ? -1 : values.findIndex((value, index) => value !== values[index + 1])
  })
  return writes.flatMap((write, index) => (changes.includes(index) ? (write['last-update-user'] ?? []) : []))
}
