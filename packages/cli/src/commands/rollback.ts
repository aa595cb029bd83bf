import { warnOfUnkeptPaths } from '@waiter/applications'
import { printable, quoteWord, WaiterError } from '@waiter/base'
import { type JsonObject, withoutSystemKeys } from '@waiter/documents'
import type { RolledBack } from '@waiter/status'
import { type CommandContext, type FormatOptions, formatOf, print } from '../context.ts'
import { explainingEnd } from '../deploy/explaining-end.ts'
import { withRetries } from '../deploy/retry.ts'
import { EXIT } from '../errors.ts'
import type { Io } from '../io.ts'
import { type Copy, findToken } from '../lookup/find.ts'
import { type Change, computeChanges, hideValues, renderChange } from '../output/changes.ts'
import { nameConflicts } from '../status/name-conflicts.ts'
import { ask, mayPass } from '../status/status-api.ts'
import { ETAG_CHARS } from '../status/versions.ts'
import { areServing, followAll, progressOf, type WaitOptions, wantsWait } from '../status/wait.ts'

const PRECONDITION_FAILED = 412

/** `waiter rollback`: restores an earlier version of a token, and names the keys that this changes. */
export async function rollback(
  context: CommandContext,
  token: string,
  options: WaitOptions & FormatOptions & { readonly to?: string },
): Promise<number> {
  const { io } = context
  const format = formatOf(options)
  const before = await findToken(context, token)
  const { api } = before
  const { etag, version, 'kept-access': kept } = await writeRollback(io, token, before, options.to)
  const { changes, warning } = (await readChanges({ ...before, token }, etag)) ?? {}
  if (format === 'text') {
    io.out(printable(`Successfully rolled ${token} back to version ${version ?? '-'}.`))
    // The changes go to stderr, because scripts expect one line on stdout.
    for (const change of changes ?? []) io.err(`  ${renderChange(change)}`)
    if (changes === undefined) io.err(`waiter: cannot list the keys that have changed. See: waiter history ${token}`)
  }
  if (kept !== undefined)
    io.err(printable(`The earlier version admitted more callers, so the token keeps its present ${kept.join(', ')}.`))
  if (warning !== undefined) io.err(printable(`waiter: warning: ${warning}`))
  const written = { api, token, etag, mayBeAmended: (before.stored.body as JsonObject)['auto-keep'] === true }
  const outcomes = await followAll(format === 'text' ? io : { ...io, out: io.err }, [written], options)
  if (wantsWait(options))
    await nameConflicts({ api, token, tell: progressOf(io, token) }, before.stored.body as JsonObject)
  const result = { token, cluster: api.cluster.name, etag, version, changes: changes?.map(hideValues) ?? null }
  if (format !== 'text') await print(io, { ...result, deployment: outcomes.get(token) }, format)
  return areServing(outcomes) ? EXIT.ok : EXIT.failed
}

/** Compares a token with its copy from before a write. Returns undefined if that write cannot be read back. */
async function readChanges(
  { api, token, stored }: Omit<Copy, 'kind'>,
  etag: string,
): Promise<{ readonly changes: readonly Change[]; readonly warning: string | undefined } | undefined> {
  // The write has succeeded, so a failure of this read must not fail the command.
  const written = await api.readToken(token).catch(() => undefined)
  if (written?.etag !== etag) return undefined
  const changes = computeChanges(withoutSystemKeys(stored.body), withoutSystemKeys(written.body))
  const [before = [], after = []] = [stored, written].map(({ body }) => [body['keep'] ?? []].flat().map(String))
  return {
    changes: changes.filter(({ path }) => path[0] !== 'deploy-commit' && path[0] !== 'deploy-hints'),
    warning: warnOfUnkeptPaths(token, before, after),
  }
}

/**
 * A second rollback undoes the first, so this repeats its call only for the token that it has read. If it fails, its error
 * says whether the token was written.
 */
async function writeRollback(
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
