import type { KubeObject } from '../api/objects.ts'
import type { ObjectName } from '../api/paths.ts'
import { LABELS } from '../spec/names.ts'

/** Marks the Services that are DNS names of tokens. */
const DNS_NAME_LABEL = 'waiter/dns-name'

export interface Service extends KubeObject {
  readonly spec?: { readonly type?: string; readonly externalName?: string }
}

/** The fields that all of Waiter's Services share. */
export interface NameSpec {
  /** The value of the label `waiter/cluster`. */
  readonly cluster: string
  /** The full name of the routers' Service. */
  readonly target: string
}

/** The fields of a Service that Waiter keeps. */
export interface ServiceFacts {
  readonly uid: string
  readonly resourceVersion: string
  /** Whether this Waiter has created it, and nobody has given it another type since. */
  readonly isOwn: boolean
  readonly hasTarget: boolean
  readonly isTerminating: boolean
}

/** `taken` means that somebody else's Service has the name. */
export type NameStep = 'none' | 'create' | 'retarget' | 'delete' | 'taken'

export function readService({ metadata, spec }: Service, { cluster, target }: NameSpec): ServiceFacts {
  const { uid, resourceVersion, labels = {} } = metadata
  return {
    uid,
    resourceVersion,
    isOwn: labels[LABELS.cluster] === cluster && labels[DNS_NAME_LABEL] === 'true' && spec?.type === 'ExternalName',
    hasTarget: spec?.externalName === target,
    isTerminating: metadata.deletionTimestamp !== undefined,
  }
}

/** Decides what to do about one name. Waiter changes and deletes only its own Services. */
export function decideName(isWanted: boolean, found: ServiceFacts | undefined): NameStep {
  if (found === undefined) return isWanted ? 'create' : 'none'
  if (found.isTerminating) return 'none'
  if (!found.isOwn) return isWanted ? 'taken' : 'none'
  if (!isWanted) return 'delete'
  return found.hasTarget ? 'none' : 'retarget'
}

export function renderService({ name, namespace }: ObjectName, { cluster, target }: NameSpec): object {
  const labels = { 'app.kubernetes.io/managed-by': 'waiter', [LABELS.cluster]: cluster, [DNS_NAME_LABEL]: 'true' }
  return {
    apiVersion: 'v1',
    kind: 'Service',
    metadata: { name, namespace, labels },
    spec: { type: 'ExternalName', externalName: target },
  }
}
