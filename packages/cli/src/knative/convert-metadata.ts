import type { JsonObject } from '@waiter/services'
import { isAllowed } from './convert-pod.ts'
import { type Fields, withoutEmpty } from './fields.ts'

const VISIBILITY = ['networking.knative.dev/visibility', 'serving.knative.dev/visibility']
/** Internal metadata keys that Knative and its tools write. */
const OWN_KEYS =
  /^(?:kubectl\.kubernetes\.io|client\.knative\.dev|serving\.knative\.dev)\/(?!rollout-duration|progress-deadline)/
/** Settings of Knative and of Cloud Run. Nothing would read them on a pod or an object of Waiter. */
const SETTING_KEYS = /^([\w.-]+\.)?(knative\.dev|run\.googleapis\.com)\//
const METADATA_KEY = /^[a-z][a-z0-9-]*$/

export interface Metadata {
  readonly labels: Fields
  readonly annotations: Fields
}

export interface OwnMetadata {
  readonly labels: Readonly<Record<string, string>>
  readonly annotations: Readonly<Record<string, string>>
}

/** Returns the labels and annotations that a user has set for other programs than Knative. It reports unread settings. */
export function readOwnMetadata({ labels, annotations }: Metadata): OwnMetadata {
  return { labels: readOwn(labels), annotations: readOwn(annotations) }
}

/** Returns true if these labels keep the Service inside the cluster. Call it before `readOwnMetadata`. */
export function readClusterLocal(labels: Fields): boolean {
  return VISIBILITY.map(key => labels.text(key)).includes('cluster-local')
}

/** Keeps the labels and annotations of a revision that a pod template may have. */
export function toPodMetadata(own: OwnMetadata, from: Metadata): JsonObject {
  const keepAllowed = (kind: keyof Metadata): JsonObject =>
    keepEntries(own[kind], (key, value) => {
      if (isAllowed({ metadata: { [kind]: { [key]: value } } })) return true
      from[kind].note([key], '`pod-template` does not allow this key or its value')
      return false
    })
  return withoutEmpty({ labels: keepAllowed('labels'), annotations: keepAllowed('annotations') })
}

/** Keeps the labels whose keys the `metadata` of a token may have. */
export function toTokenMetadata(labels: OwnMetadata['labels']): JsonObject {
  return keepEntries(labels, key => METADATA_KEY.test(key))
}

/** Reports the labels and annotations of the Service itself for which a token has no place. */
export function noteUnplaced(own: OwnMetadata, from: Metadata): void {
  for (const key of Object.keys(own.labels))
    if (!METADATA_KEY.test(key))
      from.labels.remark([key], 'keys of `metadata` have lower-case letters, digits and hyphens')
  for (const key of Object.keys(own.annotations)) from.annotations.remark([key], 'a token has no annotations')
}

function readOwn(fields: Fields): Record<string, string> {
  fields.skip(...fields.keys.filter(key => OWN_KEYS.test(key)))
  const keys = fields.remainingKeys.filter(key => !SETTING_KEYS.test(key))
  const own = keys.flatMap(key => {
    const value = fields.text(key)
    return value === undefined ? [] : [[key, value]]
  })
  fields.end()
  return Object.fromEntries(own)
}

function keepEntries(
  map: Readonly<Record<string, string>>,
  keeps: (key: string, value: string) => boolean,
): JsonObject {
  return Object.fromEntries(Object.entries(map).filter(([key, value]) => keeps(key, value)))
}
