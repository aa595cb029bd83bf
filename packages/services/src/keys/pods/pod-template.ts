import { PORT_MAX } from '@waiter/base'
import { isJsonObject, type JsonObject } from '../../values/json.ts'
import { booleanValue, integerBetween, integerFrom, nameText, oneOf } from '../../values/value-checks.ts'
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
  onlyBy,
  type Shape,
  text,
  textsBy,
} from './shapes.ts'

/** The container that runs the service. */
export const APP_CONTAINER = 'app'
const CONTAINERS_MAX = 8

/** A container of a template. Only the fields that Waiter merges with its own are typed. */
export interface TemplateContainer extends JsonObject {
  readonly name: string
  readonly env?: readonly JsonObject[]
  readonly envFrom?: readonly JsonObject[]
  readonly volumeMounts?: readonly JsonObject[]
  readonly resources?: { readonly requests?: JsonObject; readonly limits?: JsonObject }
  readonly securityContext?: JsonObject & { readonly capabilities?: { readonly drop?: readonly string[] } }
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
    readonly affinity?: JsonObject
  }
}

const count = checked(integerFrom(0))
const flag = checked(booleanValue)
const texts = listOf(text)
const quantity = matching(/^\d{1,15}(\.\d{1,9})?[A-Za-z]{0,2}$/, 'a quantity in quotes, such as "500m" or "2Gi"')
const cpuAmount = matching(/^(\d{1,6}(\.\d{1,3})?|\d{1,9}m)$/, 'a number of CPUs in quotes, such as "2" or "500m"')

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
const fieldRef = fields({ apiVersion: text, fieldPath: text })
const resourceFieldRef = fields({ containerName: objectName, divisor: quantity, resource: text }, ['resource'])
const items = listOf(fields({ key: text, path: text, mode: count }))
const files = { defaultMode: count, items }
const podFacts = listOf(fields({ path: text, fieldRef, mode: count, resourceFieldRef }))

/** A token of the pod's service account. It needs that account's grant, even if the account is `default`. */
const serviceAccountToken: Shape = (value, path, found) => {
  fields({ audience: text, expirationSeconds: count, path: text }, ['path'])(value, path, found)
  found.grants.push({ kind: 'service-accounts', name: found.serviceAccount })
}
const projection = fields({
  configMap: reference('config-maps', { items }),
  downwardAPI: fields({ items: podFacts }),
  secret: reference('secrets', { items }),
  serviceAccountToken,
})
const csi = fields(
  {
    driver: granted('csi-drivers'),
    fsType: text,
    nodePublishSecretRef: fields({ name: granted('secrets') }, ['name']),
    readOnly: flag,
    volumeAttributes: textsBy(labelKey),
  },
  ['driver'],
)

const volume = fields(
  {
    name: objectName,
    configMap: reference('config-maps', files),
    csi: csi,
    downwardAPI: fields({ defaultMode: count, items: podFacts }),
    emptyDir: fields({ medium: text, sizeLimit: quantity }),
    persistentVolumeClaim: fields({ claimName: granted('volume-claims'), readOnly: flag }, ['claimName']),
    projected: fields({ defaultMode: count, sources: listOf(projection) }),
    secret: fields({ secretName: granted('secrets'), optional: flag, ...files }, ['secretName']),
  },
  ['name'],
)

const valueFrom = fields({
  configMapKeyRef: reference('config-maps', { key: text }),
  fieldRef,
  resourceFieldRef,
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
const storage = { 'ephemeral-storage': quantity }
const amounts = fields({ cpu: quantity, memory: quantity, ...storage })

const only = (safe: boolean | string): Shape => onlyBy(value => value === safe, String(safe))
const runtimeDefault = fields({ type: only('RuntimeDefault') }, ['type'])
/** The security settings of both pods and containers. No value is less strict than Waiter's own. */
const security = {
  appArmorProfile: runtimeDefault,
  runAsGroup: count,
  runAsNonRoot: only(true),
  runAsUser: count,
  seccompProfile: runtimeDefault,
}
/** The one capability that the `restricted` Pod Security Standard lets a container add. */
const BIND = 'NET_BIND_SERVICE'
const capabilities = fields({
  add: onlyBy(value => Array.isArray(value) && value.length <= 1 && value.every(name => name === BIND), BIND),
  drop: listOf(matching(/^[A-Za-z_]{1,64}$/, 'the name of a capability, or ALL')),
})

const containerFields = {
  name: objectName,
  args: texts,
  command: texts,
  env: listOf(fields({ name: text, value: text, valueFrom }, ['name'])),
  envFrom: listOf(fields({ prefix: text, configMapRef: reference('config-maps'), secretRef: reference('secrets') })),
  imagePullPolicy: checked(oneOf(['Always', 'IfNotPresent', 'Never'])),
  lifecycle: fields({ postStart: hook, preStop: hook }),
  resources: fields({ requests: fields(storage), limits: fields({ cpu: cpuAmount, ...storage }) }),
  securityContext: fields({
    ...security,
    allowPrivilegeEscalation: only(false),
    capabilities: capabilities,
    privileged: only(false),
    readOnlyRootFilesystem: flag,
  }),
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
    resources: fields({ requests: amounts, limits: amounts }),
    restartPolicy: checked(oneOf(['Always'])),
  },
  ['name', 'image'],
)
/**
 * Checks a container of a pod template. The service's own container allows fewer fields, because its image, CPU
 * request, memory and ports come from the service's parameters.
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

/** The fields that a pod template may set. All others need an administrator, including any that Kubernetes adds. */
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
    hostUsers: flag,
    imagePullSecrets: listOf(fields({ name: granted('secrets') }, ['name'])),
    initContainers: listOf(otherContainer, CONTAINERS_MAX),
    priorityClassName: granted('priority-classes'),
    runtimeClassName: granted('runtime-classes'),
    securityContext: fields({ ...security, fsGroup: count, fsGroupChangePolicy: text }),
    topologySpreadConstraints: listOf(spread),
    volumes: listOf(volume),
  }),
})

/** Returns the CPU limit of the service's own container, as a valid template writes it. */
export function cpuLimitOf(template: PodTemplate | undefined): string | undefined {
  const limit = template?.spec?.containers?.find(({ name }) => name === APP_CONTAINER)?.resources?.limits?.cpu
  return typeof limit === 'string' ? limit : undefined
}
