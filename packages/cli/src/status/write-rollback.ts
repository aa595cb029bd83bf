// A second rollback undoes the first. So the command repeats its call only for the token that it has read.
import { quoteWord, WaiterError } from '@waiter/base'
import type { RolledBack } from '@waiter/status'
import { explainingEnd } from '../deploy/explaining-end.ts'
import { withRetries } from '../deploy/retry.ts'
import type { Io } from '../io.ts'
import type { Copy } from '../lookup/find.ts'
import { ask, mayPass } from './status-api.ts'
import { progressOf } from './wait.ts'

const PRECONDITION_FAILED = 412
/** `waiter history` shows so much of an etag, which is enough to distinguish a token's versions. */
export const ETAG_CHARS = 8

/** Rolls a token back at most once. If it fails, its error says whether the token was written. */
export async function writeRollback(
  io: Io,
  token: string,
  { api, stored }: Pick<Copy, 'api' | 'stored'>,
  to?: string,
): Promise<RolledBack> {
  let isInDoubt = false
  const write = async (): Promise<RolledBack> => {
    try {
      return await ask(api, 'POST /token-rollback', { token, to }, undefined, stored.etag)
    } catch (error) {
      isInDoubt ||= mayPass(error)
      if (!isInDoubt || !(error instanceof WaiterError) || error.status !== PRECONDITION_FAILED) throw error
      const [[latest, earlier], user] = await Promise.all([ask(api, 'GET /token-versions', { token }), api.whoAmI()])
      if (earlier?.etag !== stored.etag || latest?.user !== user) throw error
      return { etag: latest.etag, version: latest.version }
    }
  }
  const unknown =
    `The rollback may have been written, and a second one would undo it. Run: waiter history ${quoteWord(token)}\n` +
    `Repeat the rollback only if the first row still has the etag ${stored.etag.slice(0, ETAG_CHARS)}.`
  const failed = (): string => (isInDoubt ? unknown : `This rollback has not written ${token}.`)
  return await explainingEnd(io, unknown, () => withRetries(progressOf(io, token), write), undefined, failed)
}
