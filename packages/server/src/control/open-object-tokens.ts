import { TokenService } from '@waiter/api/token-service'
import type { Logger } from '@waiter/base'
import type { ObjectTokens } from '@waiter/drivers/kubernetes'
import type { Leader } from '@waiter/leader'
import { TokenReplica } from '@waiter/router/tokens'
import type { TaskRunner } from '@waiter/schedulers'
import {
  editableOf,
  listVersions,
  resolveVersion,
  type ServicesConfig,
  STORE_PREFIXES,
  type SuspensionRecord,
  tokenVersion,
} from '@waiter/services'
import { findShortNameHolder, OBJECT_ENTITLEMENTS } from '@waiter/services/objects'
import { computeStanding, planSuccession, type StatusChanges, type StatusCursor } from '@waiter/status'
import { type KeyValueStore, StoreMirror } from '@waiter/store/port'
import { StoredObjectSteps } from './applications/stored-object-steps.ts'
import { ManagedTokens } from './managed-tokens.ts'

export interface ObjectTokensOptions {
  readonly leader: Leader
  readonly tasks: TaskRunner | undefined
  readonly store: KeyValueStore
  readonly config: ServicesConfig
  readonly listMembers: ObjectTokens['listMembers']
  /** Aborts when this node loses leadership. */
  readonly signal: AbortSignal
  readonly log: Logger
}

/** Gives the reconciler of objects the writer of tokens that the API uses, and the leader's view of their services. */
export async function openObjectTokens(options: ObjectTokensOptions): Promise<ObjectTokens> {
  const { leader, tasks, store, config, listMembers, signal, log } = options
  const changed = new Set<string>()
  const replica = new TokenReplica(store, log, config)
  const managed = new ManagedTokens()
  replica.onChange((token, before, after) => managed.noteChange(token, before?.record, after?.record))
  const suspensions = new StoreMirror({
    store,
    prefix: STORE_PREFIXES.suspensions,
    parse: text => JSON.parse(text) as SuspensionRecord,
    onChange: () => {
      if (suspensions.isSynced) for (const token of managed.list()) changed.add(token)
    },
    log,
  })
  const steps = new StoredObjectSteps({ store, tasks, onChange: token => changed.add(token), log })
  signal.throwIfAborted()
  for (const mirror of [replica, suspensions, steps.mirror]) {
    signal.addEventListener('abort', () => mirror.stop(), { once: true })
    void mirror.run()
  }
  const [status] = await Promise.all([
    leader.completeStatus(),
    leader.tokens.tokensLoaded,
    replica.ready,
    suspensions.ready,
    steps.mirror.ready,
  ])
  replica.onChange(token => changed.add(token))
  const writer = new TokenService({ store, replica, services: config, entitlements: OBJECT_ENTITLEMENTS })
  let cursor: StatusCursor = { epoch: '', revision: 0 }
  const retry: ObjectTokens['retry'] = async ({ token, record, latest }, confirm) => {
    const same = { body: editableOf(record), ifMatch: latest.etag, isRetry: true }
    await writer.post({ token, ...same, requester: record.owner, nowMs: Date.now() }, confirm)
  }
  return {
    steps,
    tags: {
      findRollout: token => leader.tokens.findRollout(token),
      findHostHolder: host => replica.listHolders(host)[0],
      change: (token, change, confirm) => writer.changeTags(token, change, confirm),
    },
    find: token => replica.find(token)?.record,
    findShortNameHolder: token => {
      const owner = replica.find(token)?.record.owner
      const hasDnsName = owner !== undefined && config.routerService?.tokenNamespace !== undefined
      return hasDnsName ? findShortNameHolder({ token, owner }, replica) : undefined
    },
    listManaged: namespace => managed.list(namespace),
    listMembers,
    takeChanged: () => {
      const changes = JSON.parse(status.read(cursor)) as StatusChanges
      cursor = { epoch: changes.epoch, revision: changes.revision }
      for (const { sources } of changes.changed) for (const { token } of sources) changed.add(token)
      const tokens = [...changed]
      changed.clear()
      return tokens
    },
    standingOf: token => {
      const record = leader.tokens.findLive(token)
      if (record === undefined || tokenVersion(record) !== replica.find(token)?.etag) return undefined
      const rollout = leader.tokens.findRollout(token)
      const versions = listVersions(record, rollout, { token, config, requester: undefined })
      const details = status.explain(versions.flatMap(({ serviceId }) => serviceId ?? []))
      const services = details.map(one => one.status)
      const findSuspension = (id: string): SuspensionRecord | undefined => suspensions.find(id)
      const nowMs = Date.now()
      return computeStanding({ token, record, versions, services, rollout, findSuspension, config, nowMs })
    },
    write: async ({ token, uid, body }, confirm) => {
      await writer.post({ token, body, objectUid: uid, requester: String(body['owner']), nowMs: Date.now() }, confirm)
    },
    retry,
    retryStep: async (standing, run, confirm) => {
      const { token, latest } = standing
      await confirm()
      // The failure of the old service would count against the retry.
      if (latest.service !== undefined && !latest.isHealthy) await leader.delete(latest.service.id)
      await steps.dismiss(token, run)
      await retry(standing, confirm)
    },
    delete: async ({ token, uid }, confirm) => {
      const requester = replica.find(token)?.record.owner ?? ''
      await writer.delete({ token, objectUid: uid, isHardDelete: false, requester, nowMs: Date.now() }, confirm)
    },
    start: standing => {
      const resolved = resolveVersion(standing.record, { token: standing.token, config, requester: undefined })
      if (!resolved.ok) return
      const succession = planSuccession(standing, resolved.value)
      if (succession !== undefined) leader.succeed(succession)
      // A succession starts nothing if its predecessor has stopped.
      if (!standing.predecessor?.isHealthy) leader.need(resolved.value.definition, resolved.value.reference)
    },
  }
}
