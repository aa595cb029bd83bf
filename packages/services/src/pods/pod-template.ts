import { isJsonObject, type JsonObject } from '../values/json.ts'
import { booleanValue, integerBetween, integerFrom, nameText, oneOf } from '../values/value-checks.ts'
import {
  absolutePath,
  checked,
  fields,
  type GrantKind,
  granted,
  labelKey,
  listOf,
  matching,
  objectName,
  type Shape,
  text,
  textsBy,
} from './shapes.ts'

/** The container that runs the service. */
export const APP_CONTAINER = 'app'
const CONTAINERS_MAX = 8
const PORT_MAX = 65_535

/** A container of a template. Only the fields that Waiter merges with its own are typed. */
export interface TemplateContainer extends JsonObject {
  readonly name: string
  readonly env?: readonly JsonObject[]
  readonly envFrom?: readonly JsonObject[]
  readonly volumeMounts?: readonly JsonObject[]
  readonly resources?: { readonly requests?: JsonObject; readonly limits?: JsonObject }
  readonly securityContext?: JsonObject
  /** `Always` makes an init container a native sidecar. */
  readonly restartPolicy?: 'Always'
}

/** The part of Kubernetes' `PodTemplateSpec` that users may set. */
export interface PodTemplate {
  readonly metadata?: { readonly labels?: JsonObject; readonly annotations?: JsonObject }
  readonly spec?: JsonObject & {
    readonly containers?: readonly TemplateContainer[]
    readonly initContainers?: readonly TemplateContainer[]
    readonly volumes?: readonly JsonObject[]
    readonly securityContext?: JsonObject
  }
}

const count = checked(integerFrom(0))
const flag = checked(booleanValue)
const texts = listOf(text)
const quantity = matching(/^\d{1,15}(\.\d{1,9})?[A-Za-z]{0,2}$/, 'a quantity in quotes, such as "500m" or "2Gi"')

const requirements = listOf(fields({ key: text, operator: text, values: texts }))
const labelSelector = fields({ matchLabels: textsBy(labelKey), matchExpressions: requirements })
const nodeTerm = fields({ matchExpressions: requirements, matchFields: requirements })
const podTerm = fields({ labelSelector, matchLabelKeys: texts, topologyKey: text })
const podAffinity = fields({
  requiredDuringSchedulingIgnoredDuringExecution: listOf(podTerm),
  preferredDuringSchedulingIgnoredDuringExecution: listOf(fields({ weight: count, podAffinityTerm: podTerm })),
})
const nodeAffinity = fields({
  requiredDuringSchedulingIgnoredDuringExecution: fields({ nodeSelectorTerms: listOf(nodeTerm) }),
  preferredDuringSchedulingIgnoredDuringExecution: listOf(fields({ weight: count, preference: nodeTerm })),
})
const spread = fields({
  labelSelector,
  matchLabelKeys: texts,
  maxSkew: count,
  minDomains: count,
  topologyKey: text,
  whenUnsatisfiable: text,
})

const reference = (kind: GrantKind, more: Readonly<Record<string, Shape>> = {}): Shape =>
  fields({ name: granted(kind), optional: flag, ...more }, ['name'])
const fieldRef = fields({ fieldPath: text })
const files = { defaultMode: count, items: listOf(fields({ key: text, path: text, mode: count })) }

const volume = fields(
  {
    name: objectName,
    configMap: reference('config-maps', files),
    downwardAPI: fields({ items: listOf(fields({ path: text, fieldRef })) }),
    emptyDir: fields({ medium: text, sizeLimit: quantity }),
    persistentVolumeClaim: fields({ claimName: granted('volume-claims'), readOnly: flag }, ['claimName']),
    secret: fields({ secretName: granted('secrets'), optional: flag, ...files }, ['secretName']),
  },
  ['name'],
)

const valueFrom = fields({
  configMapKeyRef: reference('config-maps', { key: text }),
  fieldRef,
  secretKeyRef: reference('secrets', { key: text }),
})
/**
 * A container's lifecycle hook. HTTP and TCP hooks are refused, as the kubelet would call any host from the node's
 * network.
 */
const hook = fields({ exec: fields({ command: texts }), sleep: fields({ seconds: count }) })
const port: Shape = (value, path, found) =>
  (typeof value === 'string' ? objectName : checked(integerBetween(1, PORT_MAX)))(value, path, found)
/** A probe of a sidecar. It has no `host` field, so the kubelet sends it to the pod's own address. */
const probe = fields({
  exec: fields({ command: texts }),
  grpc: fields({ port: checked(integerBetween(1, PORT_MAX)), service: text }, ['port']),
  httpGet: fields(
    {
      httpHeaders: listOf(fields({ name: text, value: text }, ['name', 'value'])),
      path: text,
      port,
      scheme: checked(oneOf(['HTTP', 'HTTPS'])),
    },
    ['port'],
  ),
  tcpSocket: fields({ port }, ['port']),
  failureThreshold: count,
  initialDelaySeconds: count,
  periodSeconds: count,
  successThreshold: count,
  terminationGracePeriodSeconds: count,
  timeoutSeconds: count,
})
const resources = (amounts: Readonly<Record<string, Shape>>): Shape =>
  fields({ requests: fields(amounts), limits: fields(amounts) })

const containerFields = {
  name: objectName,
  args: texts,
  command: texts,
  env: listOf(fields({ name: text, value: text, valueFrom }, ['name'])),
  envFrom: listOf(fields({ prefix: text, configMapRef: reference('config-maps'), secretRef: reference('secrets') })),
  imagePullPolicy: checked(oneOf(['Always', 'IfNotPresent', 'Never'])),
  lifecycle: fields({ postStart: hook, preStop: hook }),
  resources: resources({ 'ephemeral-storage': quantity }),
  securityContext: fields({ readOnlyRootFilesystem: flag, runAsGroup: count, runAsUser: count }),
  volumeMounts: listOf(fields({ name: objectName, mountPath: absolutePath, readOnly: flag, subPath: text })),
  workingDir: absolutePath,
}
const appContainer = fields(containerFields)
const otherContainer = fields(
  {
    ...containerFields,
    image: checked(nameText(1024)),
    livenessProbe: probe,
    readinessProbe: probe,
    startupProbe: probe,
    ports: listOf(fields({ name: text, containerPort: count, protocol: text })),
    resources: resources({ cpu: quantity, memory: quantity, 'ephemeral-storage': quantity }),
    restartPolicy: checked(oneOf(['Always'])),
  },
  ['name', 'image'],
)
/**
 * Checks a container of a pod template. The service's own container allows fewer fields, because its image, CPUs,
 * memory and ports come from the service's parameters.
 */
const container: Shape = (value, path, found) =>
  (isJsonObject(value) && value.name === APP_CONTAINER ? appContainer : otherContainer)(value, path, found)

/**
 * Matches the label and annotation keys that a pod template may not set, even with an administrator's grant: Waiter's
 * own, and those that disable AppArmor or seccomp.
 */
const RESERVED_KEY = /^(waiter|controller\.kubernetes\.io|[\w.]*security\.(alpha|beta)\.kubernetes\.io)\//
const metadataKey: Shape = (value, path, found) => {
  if (RESERVED_KEY.test(String(value))) found.problems.push(`${path} is reserved.`)
  else labelKey(value, path, found)
}

/** The fields that a pod template may set. All others are refused, including any that Kubernetes adds later. */
export const podTemplate: Shape = fields({
  metadata: fields({
    annotations: textsBy(granted('annotations', metadataKey)),
    labels: textsBy(granted('labels', metadataKey)),
  }),
  spec: fields({
    affinity: fields({ nodeAffinity, podAffinity, podAntiAffinity: podAffinity }),
    containers: listOf(container, CONTAINERS_MAX),
    dnsConfig: fields({ nameservers: texts, searches: texts, options: listOf(fields({ name: text, value: text })) }),
    dnsPolicy: checked(oneOf(['ClusterFirst', 'Default', 'None'])),
    hostAliases: listOf(fields({ ip: text, hostnames: texts })),
    imagePullSecrets: listOf(fields({ name: granted('secrets') }, ['name'])),
    initContainers: listOf(otherContainer, CONTAINERS_MAX),
    priorityClassName: granted('priority-classes'),
    runtimeClassName: granted('runtime-classes'),
    securityContext: fields({ fsGroup: count, runAsGroup: count, runAsUser: count }),
    topologySpreadConstraints: listOf(spread),
    volumes: listOf(volume),
  }),
})
