import type { Term } from '@waiter/base'
import { computeServiceId, type ServiceDefinition } from '@waiter/services'
import type { PodSpec, ReplicaSet } from '../api/objects.ts'
import { ANNOTATIONS, HOLD_GATE } from '../spec/names.ts'
import { describeFailedCreate, type Trouble } from './trouble.ts'

const PORTS_MAX = 10
/**
 * The service parameters, with their types, that a definition read from a ReplicaSet must have, because instances and
 * their health checks depend on them.
 */
const NEEDED_TYPES = {
  env: 'object',
  ports: 'number',
  'backend-proto': 'string',
  'health-check-interval-secs': 'number',
  'health-check-url': 'string',
  'run-as-user': 'string',
}

/** Identifies a leader by its Raft group and term. Terms of different Raft groups cannot be compared. */
export interface LeaderMark {
  readonly group: string
  readonly term: Term
}

/** The image of a container in a ReplicaSet's template. */
export interface TemplateImage {
  readonly name: string
  readonly image: string
  /** The container's JSON pointer in the ReplicaSet. */
  readonly path: string
}

/** The fields of a ReplicaSet that Waiter keeps. */
export interface SetFacts {
  readonly name: string
  readonly namespace: string
  readonly uid: string
  readonly version: string
  readonly replicas: number
  /** The `uid` of each pod that a scale-down has removed from `replicas`. */
  readonly removed: ReadonlySet<string>
  readonly definition: ServiceDefinition
  /** The annotation that `definition` was read from. */
  readonly definitionText: string
  /** The leader that last changed the ReplicaSet. */
  readonly leader: LeaderMark
  /** Why the ReplicaSet cannot create pods, such as an exceeded quota or a missing service account. */
  readonly trouble: Trouble | null
  /** `needed` if the namespace has refused pods that do not meet `restricted`, and `applied` once the template does. */
  readonly restriction: 'none' | 'needed' | 'applied'
  readonly images: readonly TemplateImage[]
  /** True if new pods get the scheduling gate of a scale-down. */
  readonly isHeld: boolean
  /** The names of the template's other scheduling gates. */
  readonly otherGates: readonly string[]
  /** True if the ReplicaSet controller has observed the current spec. */
  readonly isObserved: boolean
}

/**
 * Extracts the fields that Waiter needs from a ReplicaSet. Returns undefined if it runs no Waiter service, or if its
 * annotations are damaged.
 *
 * @param known the previous state of this ReplicaSet; an unchanged definition is not parsed again
 */
export function readReplicaSet({ metadata, spec, status }: ReplicaSet, known?: SetFacts): SetFacts | undefined {
  const annotations = metadata.annotations ?? {}
  const definitionText = annotations[ANNOTATIONS.definition] ?? ''
  const definition = definitionText === known?.definitionText ? known.definition : parseDefinition(definitionText)
  if (definition === undefined) return undefined
  const failure = status?.conditions?.find(({ reason, status }) => reason === 'FailedCreate' && status === 'True')
  const gates = spec?.template?.spec?.schedulingGates?.map(({ name }) => name) ?? []
  const isHeld = gates.includes(HOLD_GATE)
  const isObserved = (status?.observedGeneration ?? 0) >= (metadata.generation ?? 0)
  const isRefused = failure?.message?.includes('violates PodSecurity "restricted') === true
  const restriction = annotations[ANNOTATIONS.restricted] === 'true' ? 'applied' : isRefused ? 'needed' : 'none'
  return {
    name: metadata.name,
    namespace: metadata.namespace ?? '',
    uid: metadata.uid,
    version: metadata.resourceVersion,
    replicas: spec?.replicas ?? 0,
    removed: new Set(annotations[ANNOTATIONS.removed]?.split(',')),
    definition,
    definitionText,
    leader: readLeader(annotations[ANNOTATIONS.leader]),
    // A full quota refuses the replacements in a scale-down, but nobody needs those.
    trouble:
      failure === undefined || isHeld || restriction === 'needed' || (known?.trouble === null && !isObserved)
        ? null
        : describeFailedCreate(failure.message),
    restriction,
    images: listImages(spec?.template?.spec),
    isHeld,
    otherGates: gates.filter(name => name !== HOLD_GATE),
    isObserved,
  }
}

function listImages(spec: PodSpec = {}): readonly TemplateImage[] {
  return (['containers', 'initContainers'] as const).flatMap(list =>
    (spec[list] ?? []).map(({ name, image = '' }, at) => ({ name, image, path: `/spec/template/spec/${list}/${at}` })),
  )
}

export function renderLeader({ group, term }: LeaderMark): string {
  return `${group} ${term}`
}

function readLeader(text = ''): LeaderMark {
  const [group = '', term = '0'] = text.split(' ')
  return { group, term: Number(term) }
}

/**
 * Parses the definition defensively: anyone with access to the namespace can edit it, and that must not crash the
 * leader.
 */
function parseDefinition(text: string): ServiceDefinition | undefined {
  try {
    const definition = JSON.parse(text) as ServiceDefinition
    const { id, core, effective } = definition
    // Check the types of these fields, because Waiter reads them to decide whether to adopt the ReplicaSet.
    const names = [core.name, core.namespace, core.profile, core['run-as-user']]
    if (names.some(name => name !== undefined && typeof name !== 'string')) return undefined
    computeServiceId(core, '') // throws if it cannot be hashed
    const isComplete = Object.entries(NEEDED_TYPES).every(
      ([name, type]) => typeof Reflect.get(effective, name) === type,
    )
    return typeof id === 'string' && isComplete && effective.env !== null && effective.ports <= PORTS_MAX
      ? definition
      : undefined
  } catch {
    return undefined
  }
}
