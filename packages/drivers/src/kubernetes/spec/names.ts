import { md5, type ServiceId } from '@waiter/base'

/** A pod's name is its ReplicaSet's name plus a dash and five characters, and is limited to 63 characters. */
const REPLICA_SET_NAME_CHARS_MAX = 57
const LABEL_VALUE_CHARS_MAX = 63
const HASH_CHARS = 32
export const DNS_LABEL: RegExp = /^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/
const LABEL_VALUE = /^[A-Za-z0-9]([A-Za-z0-9._-]*[A-Za-z0-9])?$/
const ENDS_WITH_HASH = /-[0-9a-f]{32}$/

/** Labels of everything that Waiter creates. */
export const LABELS = {
  /** Identifies the Waiter cluster that owns the object. */
  cluster: 'waiter/cluster',
  /** The ReplicaSet's name, used to select its pods. */
  service: 'waiter/service',
  /** The service's `run-as-user`, for use by operators and network policies. */
  user: 'waiter/user',
  /** The id of the task that a pod runs. Such a pod lacks the label of a service, because it is no instance. */
  task: 'waiter/task',
  /** The name of the WaiterToken object, if the service has one. */
  object: 'waiter/object',
  /** The token, if it has `single-instance`. Pods with the same value exclude each other. */
  singleInstance: 'waiter/single-instance',
} as const

export const ANNOTATIONS = {
  serviceId: 'waiter/service-id',
  /** The `ServiceDefinition` as JSON. */
  definition: 'waiter/definition',
  /** The leader that changed the ReplicaSet last: its group and its term. */
  leader: 'waiter/leader',
  /** The annotation that lists the `uid` of each pod for which a scale-down has already lowered the replica count. */
  removed: 'waiter/removed-pods',
  /**
   * The annotation that Waiter sets to the current time to make the ReplicaSet controller retry creating pods that a
   * resource quota had rejected.
   */
  retried: 'waiter/retried-at',
  /** `true` if the ReplicaSet's pods are made to meet the Pod Security Standard `restricted` of their namespace. */
  restricted: 'waiter/restricted',
  /** Records when the pod's current instance first passed a health check. */
  healthy: 'waiter/healthy',
  /** Why a pod was chosen for removal. It is set and cleared together with the deletion cost. */
  stopReason: 'waiter/stop-reason',
  /** The revision of the token's secrets that was current when the pod was created. */
  secretsRevision: 'waiter/secrets-revision',
  /** The instance that is on standby in the pod, and the leader's `StandbyNote`, as JSON. */
  standby: 'waiter/standby',
  /** The requests of the pod's containers before they shrank for standby, as JSON. */
  fullRequests: 'waiter/full-requests',
  /** `true` on a WaiterToken object puts the last output of its ended pods into its status. */
  showOutput: 'waiter/show-output',
  /** On the pod of a task: its encrypted record, with which a leader can adopt the task without the store. */
  taskRecord: 'waiter/task-record',
  /** On a claim: the token and the owner whose data it has, and the user for whom it was created. */
  token: 'waiter/token',
  owner: 'waiter/owner',
  runAsUser: 'waiter/run-as-user',
  /** On a token's claim: the `created-at` of its record, by which the runs of release steps refer to it. */
  createdAt: 'waiter/created-at',
  /** A built-in annotation. Among equally ready pods, Kubernetes deletes the one with the lowest cost first. */
  deletionCost: 'controller.kubernetes.io/pod-deletion-cost',
} as const

/** The scheduling gate that keeps the replacements of pods from starting while Waiter removes those pods. */
export const HOLD_GATE = 'waiter/scale-down'

export const LOWEST_COST = '-2147483647'

/**
 * Returns the name of a service's ReplicaSet: its id without the common prefix, if Kubernetes accepts that name.
 * Otherwise the name is truncated and ends with a hash that keeps it unique.
 */
export function replicaSetName(id: ServiceId, prefix: string): string {
  const name = id.startsWith(prefix) && id.length > prefix.length ? id.slice(prefix.length) : id
  if (name.length <= REPLICA_SET_NAME_CHARS_MAX && DNS_LABEL.test(name)) return name
  const hash = ENDS_WITH_HASH.test(name) ? name.slice(-HASH_CHARS) : md5(id)
  return joinName(name.slice(0, REPLICA_SET_NAME_CHARS_MAX - HASH_CHARS - 1).toLowerCase(), hash)
}

/** Returns the name of the Secret that holds the token's secrets for a ReplicaSet. */
export function secretName(setName: string): string {
  return `waiter-secrets-${md5(setName)}`
}

/** Returns the name of the Secret that holds the keys of links. It is a second one, because the application gets all of the first. */
export function linksSecretName(setName: string): string {
  return secretName(`${setName}/links`)
}

/** Returns true for every name that `secretName` can return. */
export function isOwnSecretName(name: string): boolean {
  return /^waiter-secrets-[0-9a-f]{32}$/.test(name)
}

function joinName(text: string, hash: string): string {
  const head = text.replace(/[^a-z0-9]+/g, '-').replace(/^-+|-+$/g, '')
  return head === '' ? hash : `${head}-${hash}`
}

/** Converts text to a label value. Invalid text is sanitized and gets a hash appended. */
export function labelValue(text: string): string {
  if (text.length <= LABEL_VALUE_CHARS_MAX && LABEL_VALUE.test(text)) return text
  return joinName(text.slice(0, LABEL_VALUE_CHARS_MAX - HASH_CHARS - 1).toLowerCase(), md5(text))
}

/** Returns the instance id for one run of a pod's container. Each restart creates a new instance. */
export function instanceIdOf(serviceId: ServiceId, podName: string, restarts: number): string {
  return `${serviceId}.${podName}-${restarts}`
}
