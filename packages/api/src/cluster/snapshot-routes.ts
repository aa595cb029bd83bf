import { tmpdir } from 'node:os'
import { z } from 'zod'
import { type ApiCall, type ApiParts, takenOver } from '../api-context.ts'
import type { Endpoints } from '../contract/endpoint.ts'
import { flag, text } from '../contract/query.ts'
import { receiveSnapshot, takeSnapshot } from '../operations/snapshots.ts'
import { findGoneReleases } from '../releases/release-access.ts'
import { findUnreadableSecrets } from '../secrets/unreadable-secrets.ts'
import { sendPieces } from '../send-pieces.ts'

/** The size limit of a snapshot file. It equals the limit on the state that control nodes send to each other. */
export const SNAPSHOT_BYTES_MAX: number = 4 * 1024 ** 3

const RESTORE_ANSWERS = {
  200: {
    description: 'It is restored.',
    json: z.strictObject({
      written: z.int(),
      removed: z.int(),
      pieces: z.int(),
      'tokens-without-release': z.array(z.string()).optional(),
      'unreadable-secrets': z
        .record(z.string(), z.array(z.string()))
        .optional()
        .describe('By token, the names of the secrets for which this Waiter lacks the cluster secret.'),
    }),
  },
}

/**
 * Registers `/cluster/snapshot` and the two routes that restore, which export and import user data as a file, and
 * `/cluster/recover`, which needs no file.
 */
export function addSnapshotRoutes(endpoints: Endpoints, parts: ApiParts): void {
  const { store, version, services, log, spoolDirectory = tmpdir() } = parts.options
  endpoints.add(
    {
      method: 'get',
      path: '/cluster/snapshot',
      summary: 'Take a snapshot',
      description:
        'Has what tokens have, secrets in their `env` as well. Of any size: its last line is a checksum, without which it is not whole. It lists releases; `/cluster/releases/{id}` has their archives.',
      access: 'administrator',
      answers: { 200: { description: 'The file.', media: ['application/octet-stream'] } },
    },
    async ({ call }) => {
      const { exchange, context } = call.env
      const snapshot = await takeSnapshot(store, { cluster: services.clusterName, release: version }, spoolDirectory)
      const headers = [['content-type', 'application/octet-stream'] as const, ...parts.ownAnswers.headersOf(context)]
      const writer = exchange.respondStream({ status: 200, headers })
      void sendPieces(writer, snapshot.content)
        .catch(error => log.warn({ err: error, cid: context.cid }, 'a snapshot download was interrupted'))
        .then(isSent => isSent === true || exchange.abort())
        .finally(() => snapshot.close())
      return takenOver()
    },
  )
  endpoints.add(
    {
      method: 'post',
      path: '/cluster/restore',
      summary: 'Restore a snapshot; `force=true` replaces the present data',
      description:
        'The body is the file, of up to 4 GiB. All of it is checked before anything changes. It takes effect all at once, or not at all, up to 12 MiB of changes; more in `pieces`, each of them so.',
      access: 'administrator',
      query: { force: flag('In place of what the cluster has; what the file does not have is deleted.') },
      answers: RESTORE_ANSWERS,
    },
    ({ call, query: { force } }) => restore(call, parts, { force }),
  )
  // Restoring one token has its own route, because an older router would ignore a parameter and restore everything.
  endpoints.add(
    {
      method: 'post',
      path: '/cluster/restore-token',
      summary: 'Restore one token from a snapshot',
      description:
        'The body is the file. The token, its secrets and its versions are replaced, and no other token changes.',
      access: 'administrator',
      query: { token: text('The token; required.') },
      answers: RESTORE_ANSWERS,
    },
    ({ call, query: { token = '' } }) => restore(call, parts, { token }),
  )
  addRecoveryRoute(endpoints, parts)
}

async function restore(call: ApiCall, parts: ApiParts, how: { readonly force: boolean } | { readonly token: string }) {
  const { store, log, secretSealer, spoolDirectory = tmpdir() } = parts.options
  const { exchange } = call.env
  await using snapshot = await receiveSnapshot(
    take => exchange.readBodyInPieces(SNAPSHOT_BYTES_MAX, take),
    spoolDirectory,
  )
  const restored = await ('token' in how ? snapshot.restoreToken(store, how.token) : snapshot.restore(store, how.force))
  log.warn({ ...restored, ...how }, 'a snapshot was restored')
  const isRestored = ([token]: readonly [string, unknown]): boolean => !('token' in how) || token === how.token
  const releases = [...(await snapshot.restoreReleases(store))].filter(isRestored)
  const gone = await findGoneReleases(
    parts,
    releases.map(([, release]) => release),
  )
  const tokens = releases.flatMap(([token, release]) => (gone.has(release) ? token : []))
  const unreadable = [...(await findUnreadableSecrets(store, secretSealer))].filter(isRestored)
  return call.json({
    ...restored,
    ...(tokens.length > 0 ? { 'tokens-without-release': tokens } : {}),
    ...(unreadable.length > 0 ? { 'unreadable-secrets': Object.fromEntries(unreadable) } : {}),
  })
}

function addRecoveryRoute(endpoints: Endpoints, parts: ApiParts): void {
  const { store, log } = parts.options
  endpoints.add(
    {
      method: 'post',
      path: '/cluster/recover',
      summary: 'Write the tokens that Redis has lost back to it',
      description: 'It changes nothing if no token is lost.',
      access: 'administrator',
      query: { 'accept-loss': flag('Drop the lost tokens instead, in all clusters that share the Redis.') },
      answers: {
        200: { description: 'No token is lost now.', json: z.strictObject({ written: z.int(), dropped: z.int() }) },
      },
    },
    async ({ call, query: { 'accept-loss': acceptsLoss } }) => {
      const tokens = (await store.recoverShared?.(acceptsLoss ? 'accept-loss' : 'write-back')) ?? 0
      const counts = { written: acceptsLoss ? 0 : tokens, dropped: acceptsLoss ? tokens : 0 }
      if (tokens > 0)
        log.warn({ ...counts, user: call.env.requester }, 'an administrator has resolved a loss of tokens in Redis')
      return call.json(counts)
    },
  )
}
