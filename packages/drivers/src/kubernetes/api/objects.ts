/** The fields of Kubernetes objects that Waiter reads. */
export interface KubeObject {
  readonly metadata: ObjectMeta
}

export interface ObjectMeta {
  readonly name: string
  readonly namespace?: string
  readonly uid: string
  readonly resourceVersion: string
  readonly generation?: number
  readonly ownerReferences?: readonly { readonly uid: string; readonly controller?: boolean }[]
  readonly creationTimestamp?: string
  readonly deletionTimestamp?: string
  readonly deletionGracePeriodSeconds?: number
  readonly labels?: Readonly<Record<string, string>>
  readonly annotations?: Readonly<Record<string, string>>
}

export interface Condition {
  readonly type: string
  readonly status: string
  readonly reason?: string
  readonly message?: string
}

export interface ReplicaSet extends KubeObject {
  /** The API server omits `replicas` when it is 0. */
  readonly spec?: { readonly replicas?: number; readonly template?: { readonly spec?: PodSpec } }
  readonly status?: { readonly observedGeneration?: number; readonly conditions?: readonly Condition[] }
}

export interface PodSpec {
  readonly nodeName?: string
  readonly terminationGracePeriodSeconds?: number
  readonly schedulingGates?: readonly { readonly name: string }[]
  readonly containers?: readonly Container[]
  readonly initContainers?: readonly Container[]
  readonly volumes?: readonly { readonly persistentVolumeClaim?: { readonly claimName: string } }[]
}

export interface Container {
  readonly name: string
  readonly image?: string
  readonly imagePullPolicy?: string
  /** `Always` makes an init container a native sidecar. */
  readonly restartPolicy?: string
  readonly resources?: Resources
  readonly resizePolicy?: readonly { readonly restartPolicy?: string }[]
  readonly readinessProbe?: object
  readonly startupProbe?: object
  readonly lifecycle?: {
    readonly preStop?: {
      readonly sleep?: { readonly seconds?: number }
      readonly exec?: { readonly command?: readonly string[] }
    }
  }
}

/** Quantities by the name of their resource, such as `cpu`. */
type Amounts = Readonly<Record<string, string>>

interface Resources {
  readonly requests?: Amounts
  readonly limits?: Amounts
}

export interface LimitRange {
  readonly spec?: {
    readonly limits?: readonly {
      readonly type: string
      readonly min?: Amounts
      readonly max?: Amounts
      readonly default?: Amounts
      readonly maxLimitRequestRatio?: Amounts
    }[]
  }
}

export interface Pod extends KubeObject {
  readonly spec?: PodSpec
  readonly status?: {
    readonly phase?: string
    readonly qosClass?: string
    readonly podIP?: string
    readonly reason?: string
    readonly message?: string
    readonly conditions?: readonly Condition[]
    readonly initContainerStatuses?: readonly ContainerStatus[]
    readonly containerStatuses?: readonly ContainerStatus[]
  }
}

export interface ContainerStatus {
  readonly name: string
  readonly ready?: boolean
  /** The image that the container runs or has run, in a form that depends on the container runtime. */
  readonly imageID?: string
  /** The requests that the kubelet has admitted, and the resources that it has applied. */
  readonly allocatedResources?: Amounts
  readonly resources?: Resources
  readonly restartCount?: number
  readonly state?: ContainerState
  readonly lastState?: ContainerState
}

export interface ContainerState {
  readonly waiting?: { readonly reason?: string; readonly message?: string }
  readonly running?: { readonly startedAt?: string }
  readonly terminated?: ContainerEnd
}

export interface ContainerEnd {
  readonly exitCode: number
  readonly signal?: number
  readonly reason?: string
  readonly message?: string
  readonly startedAt?: string | null
  readonly finishedAt?: string | null
}

export interface KubeEvent extends KubeObject {
  readonly type?: string
  readonly reason?: string
  readonly message?: string
}

export interface ObjectList<T> {
  readonly metadata: { readonly resourceVersion: string; readonly continue?: string }
  readonly items: readonly T[] | null
}

export interface Lease extends KubeObject {
  readonly spec?: { readonly holderIdentity?: string; readonly leaseTransitions?: number }
}

/** The response to a failed call, and the last event of a failed watch. */
export interface Status {
  readonly code?: number
  readonly reason?: string
  readonly message?: string
  readonly details?: { readonly retryAfterSeconds?: number }
}
