// Gives the claims of tokens their records back after a loss of the store, so that users can list and remove them.
import { type Millis, md5, sleep } from '@waiter/base'
import type { VolumeRecords } from '@waiter/schedulers'
import {
  type DataRecord,
  isProvisional,
  nameDataDirectory,
  namespaceOfUser,
  nameVolumeClaim,
  nameVolumePlace,
  parseIsoTime,
} from '@waiter/services'
import { hasStatus } from '../api/api-error.ts'
import type { KubeObject, ObjectList } from '../api/objects.ts'
import { collectionPath } from '../api/paths.ts'
import type { PolicyContext } from '../context.ts'
import { allowsNamespace, listWatchedNamespaces } from '../spec/access.ts'
import { ANNOTATIONS, LABELS, labelValue } from '../spec/names.ts'

const PAGE_CLAIMS_MAX = 500
/** The users of a namespace can write claims too, so the number and the size of the records are limited. */
const ADOPTED_MAX = 10_000
const NAME_CHARS_MAX = 256
const UNIQUE_CHARS = 12

interface AdoptionOptions extends PolicyContext {
  readonly records: VolumeRecords
  readonly clusterName: string
}

/** Lists the claims now and then, until the signal aborts. It changes nothing in Kubernetes. */
export async function keepAdoptingClaims(options: AdoptionOptions): Promise<void> {
  const { policy, clock, times, signal, log } = options
  while (!signal.aborted) {
    let pauseMs = times.listEveryMs
    for (const scope of listWatchedNamespaces({ ...policy.get(), objectNamespaces: [] }))
      await adoptClaims(scope, options).catch(error => {
        // The right to list is optional. Without it, a claim gets its record at the next start of its token.
        if (!hasStatus(error, 403)) pauseMs = times.claimRetryMs
        log.debug({ err: error, namespace: scope }, 'cannot adopt the claims of a namespace')
      })
    await sleep(clock, pauseMs, signal)
  }
}

/** Returns undefined for a claim of Waiter 0.4.0. */
export function readCreatedAt({ metadata }: KubeObject): Millis | undefined {
  return parseIsoTime(metadata.annotations?.[ANNOTATIONS.createdAt] ?? '')
}

async function adoptClaims(scope: string, options: AdoptionOptions): Promise<void> {
  const { api, records, clusterName, log } = options
  const path = collectionPath('persistentvolumeclaims', scope)
  const query = { labelSelector: `${LABELS.cluster}=${labelValue(clusterName)}`, limit: PAGE_CLAIMS_MAX }
  let room = ADOPTED_MAX - records.all().filter(isProvisional).length
  let next: string | undefined
  do {
    const page = await api.get<ObjectList<KubeObject>>(path, { ...query, continue: next })
    for (const record of (page.items ?? []).flatMap(claim => deriveRecord(claim, options) ?? [])) {
      if (room <= 0 || records.find(record) !== undefined) continue
      room -= 1
      await records.update(record, present => present ?? record)
      log.info({ token: record.token, owner: record.owner, host: record.host }, 'adopted the claim of a data directory')
    }
    next = page.metadata.continue || undefined
  } while (next !== undefined && room > 0)
}

/** The record is only `planned`, so a stale copy or a forged claim cannot tie a token to its namespace or user. */
function deriveRecord(claim: KubeObject, { platform, policy, clock }: AdoptionOptions): DataRecord | undefined {
  const { name, namespace = '', uid, annotations = {}, creationTimestamp = '', deletionTimestamp } = claim.metadata
  const { [ANNOTATIONS.token]: token, [ANNOTATIONS.owner]: owner, [ANNOTATIONS.runAsUser]: user } = annotations
  if (!token || !owner || !user || [token, owner, user].some(text => text.length > NAME_CHARS_MAX)) return undefined
  if (name !== nameVolumeClaim({ token, owner }) || namespaceOfUser(owner) !== undefined) return undefined
  if (deletionTimestamp !== undefined || !allowsNamespace(namespace, policy.get())) return undefined
  return {
    token,
    owner,
    user,
    state: 'planned',
    isAdopted: true,
    host: nameVolumePlace({ platform, namespace }),
    name: nameDataDirectory(token, md5(uid).slice(0, UNIQUE_CHARS)),
    'created-at': readCreatedAt(claim) ?? parseIsoTime(creationTimestamp) ?? clock.wallMs(),
  }
}
