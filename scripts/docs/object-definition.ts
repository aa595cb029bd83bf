/** The declarations of service parameters as a CustomResourceDefinition. */
import {
  findParameter,
  OBJECT_GROUP,
  OBJECT_KIND,
  OBJECT_NAME,
  OBJECT_PLURAL,
  OBJECT_SIZE_DEFAULTS,
  OBJECT_SPEC_KEYS,
  OBJECT_VERSION,
  USER_METADATA,
} from '@waiter/services'
import { stringify } from 'yaml'

const text = { type: 'string' }
const listOf = (items: object): object => ({ type: 'array', items })
const fields = (properties: object, required?: readonly string[]): object => ({ type: 'object', required, properties })
const texts = { type: 'object', additionalProperties: text }
/** Waiter checks the content, because an administrator can allow more fields. */
const anyFields = { type: 'object', 'x-kubernetes-preserve-unknown-fields': true }
const dataSources = listOf(
  fields(
    {
      name: { ...text, description: 'Its name in this namespace. Without key and path, each key becomes a variable.' },
      key: { ...text, description: 'The only key to use. It becomes the variable in env, or the file at path.' },
      env: { ...text, description: 'The name of the variable that gets the value of key.' },
      path: { ...text, description: 'The directory in which each key becomes a file. With key, the path of its file.' },
    },
    ['name'],
  ),
)

/** The schemas of the keys whose check has none of its own. */
const SCHEMAS: Readonly<Record<string, object>> = {
  affinity: text,
  // A structural schema has no type for a value that is a string or a map.
  'busy-check': { 'x-kubernetes-preserve-unknown-fields': true },
  'config-maps': dataSources,
  'cors-rules': listOf(
    fields({ 'origin-regex': text, 'target-path-regex': text, methods: listOf(text) }, ['origin-regex']),
  ),
  env: texts,
  gpus: { type: 'integer' },
  'health-check-host': text,
  'health-check-url': text,
  hosts: listOf(text),
  maintenance: fields({ message: text }, ['message']),
  metadata: texts,
  'metric-group': text,
  'no-wake': listOf(
    fields({
      path: text,
      methods: listOf(text),
      'user-agent': text,
      status: { type: 'integer' },
      body: text,
      'content-type': text,
    }),
  ),
  'node-selector': texts,
  'pod-template': anyFields,
  schedule: listOf(
    fields(
      {
        cron: text,
        'time-zone': text,
        instances: { type: 'integer' },
        'duration-mins': { type: 'integer' },
        call: text,
        method: text,
        'timeout-secs': { type: 'integer' },
      },
      ['cron'],
    ),
  ),
  secrets: dataSources,
  'service-account': text,
  tolerations: listOf(anyFields),
  'traffic-split': fields({ percent: { type: 'number', minimum: 0, maximum: 100 }, sticky: text }, ['percent']),
}

/** The descriptions of token metadata, and of the parameters that differ for objects. */
const DESCRIPTIONS: Readonly<Record<string, string>> = {
  'always-on': 'The service starts without a request, and never stops. Default: true if min-instances is at least 1.',
  'cors-rules': 'Which origins may call which paths with which methods.',
  cpus: `Processors that each pod requests. Default: ${OBJECT_SIZE_DEFAULTS.cpus}.`,
  env: 'Environment variables, as a map of names to strings. PORT also tells Waiter where the image listens.',
  'fallback-period-secs': 'For so long after a change, the previous version answers while the new one starts.',
  'forward-authorization': "If false, the service does not get the client's authorization header.",
  hosts: 'Further host names of the service. Each may have a path prefix.',
  'https-redirect': 'Requests without TLS are redirected to HTTPS.',
  image: 'The container image. It must listen on $PORT, which is 8080 unless env sets it.',
  maintenance: 'Requests get 503 with this message.',
  mem: `MiB that each pod may use. Default: ${OBJECT_SIZE_DEFAULTS.mem}.`,
  'min-instances': 'The fewest instances. Default: 0, or 1 with the scaling policy waiter.',
  name: 'A name for people. It is part of the names of the pods. Default: the name of the object.',
  'no-wake': 'Rules for requests that neither start the service nor keep it running, such as those of monitors.',
  'own-paths': 'The application also serves the paths that Waiter otherwise answers on its host, such as /token.',
  'queue-timeout-ms': 'How long a request may wait for an instance.',
  schedule: 'The times at which instances are kept, or a path is called.',
  'socket-timeout-ms': 'How long an instance may stay silent before it responds.',
  'stale-timeout-mins': 'How long the service of a replaced version is kept.',
  'stream-close-secs': 'How long streams stay open on an instance that must end before the next one starts.',
  'streaming-timeout-ms': 'How long the transfer of a body may stall.',
  'traffic-split': 'The share of requests that the newest version gets. The previous version gets the rest.',
  version: "Any text. Another version is another service. Default: the image's tag and a hash of the parameters.",
  'withdraw-bad-versions': 'If false, a bad version is not withdrawn and keeps its requests.',
}

const CONDITION = fields(
  {
    type: text,
    status: { ...text, enum: ['True', 'False', 'Unknown'] },
    reason: text,
    message: text,
    observedGeneration: { type: 'integer' },
    lastTransitionTime: { ...text, format: 'date-time' },
  },
  ['type', 'status'],
)

/** Waiter writes no status in a namespace that it does not read, so the API server has to give this hint. */
const UNSEEN = {
  type: 'Ready',
  status: 'Unknown',
  reason: 'NotSeen',
  message:
    'Waiter has not seen this object. If that lasts, check that Waiter runs, and that this namespace is in ' +
    'objectNamespaces of its Helm chart, or in object-namespaces of its configuration.',
}

const STATUS = {
  description: 'What Waiter has made of the spec.',
  // Without this default, Flux and Helm would take an object that Waiter has not seen yet for healthy.
  default: { observedGeneration: -1, conditions: [UNSEEN] },
  ...fields({
    observedGeneration: { type: 'integer', description: 'The generation of the spec that this status describes.' },
    token: { ...text, description: 'The name of the token, for the waiter command and the header x-waiter-token.' },
    url: { ...text, description: 'The address of the service.' },
    servingVersion: { ...text, description: 'The version that gets the requests.' },
    instances: { type: 'integer', description: 'The healthy instances of the serving version.' },
    conditions: {
      description: 'Ready is true if the spec serves, or would at the next request. Else Reconciling or Stalled is.',
      ...listOf(CONDITION),
      'x-kubernetes-list-type': 'map',
      'x-kubernetes-list-map-keys': ['type'],
    },
  }),
}

const ready = (field: string): string => `.status.conditions[?(@.type=="Ready")].${field}`
const COLUMNS = [
  { name: 'URL', type: 'string', jsonPath: '.status.url' },
  { name: 'Serving', type: 'string', jsonPath: '.status.servingVersion' },
  { name: 'Instances', type: 'integer', jsonPath: '.status.instances' },
  { name: 'Ready', type: 'string', jsonPath: ready('status') },
  { name: 'Reason', type: 'string', jsonPath: ready('reason') },
  { name: 'Age', type: 'date', jsonPath: '.metadata.creationTimestamp' },
  { name: 'Message', type: 'string', jsonPath: ready('message'), priority: 1 },
]

export function renderObjectDefinition(): string {
  const spec = fields(Object.fromEntries(OBJECT_SPEC_KEYS.map(key => [key, renderKey(key)])), ['image'])
  const openAPIV3Schema = {
    description: 'An HTTP service that Waiter runs while it has requests. Its token is named NAME.NAMESPACE.',
    ...fields(
      {
        apiVersion: text,
        kind: text,
        metadata: fields({ name: { ...text, pattern: OBJECT_NAME.source } }),
        spec: { description: 'The keys of the token.', ...spec },
        status: STATUS,
      },
      ['spec'],
    ),
  }
  const definition = {
    apiVersion: 'apiextensions.k8s.io/v1',
    kind: 'CustomResourceDefinition',
    metadata: { name: `${OBJECT_PLURAL}.${OBJECT_GROUP}` },
    spec: {
      group: OBJECT_GROUP,
      scope: 'Namespaced',
      names: { kind: OBJECT_KIND, plural: OBJECT_PLURAL, singular: OBJECT_KIND.toLowerCase(), shortNames: ['wt'] },
      versions: [
        {
          name: OBJECT_VERSION,
          served: true,
          storage: true,
          subresources: { status: {} },
          additionalPrinterColumns: COLUMNS,
          schema: { openAPIV3Schema },
        },
      ],
    },
  }
  // Kubernetes reads YAML 1.1, in which more words are booleans.
  const yaml = stringify(definition, { version: '1.1', aliasDuplicateObjects: false, lineWidth: 0 })
  return `# Generated from the code by \`npm run gen:docs\`.\n${yaml}`
}

function renderKey(key: string): object {
  const check = findParameter(key)?.check ?? USER_METADATA[key as keyof typeof USER_METADATA]
  const schema = check.schema ?? SCHEMAS[key]
  const description = DESCRIPTIONS[key] ?? describeParameter(key)
  if (schema === undefined || description === undefined)
    throw new Error(`Give the key ${key} a schema and a description in scripts/docs/object-definition.ts.`)
  return { description, ...schema }
}

/** Returns the parameter's description without Markdown, which `kubectl explain` would print as it is. */
function describeParameter(key: string): string | undefined {
  const rule = findParameter(key)
  if (rule === undefined) return undefined
  const about = rule.about.replaceAll(/\[([^\]]*)\]\([^)]*\)/g, '$1').replaceAll('`', '')
  const hasDefault = typeof rule.default === 'number' || typeof rule.default === 'string'
  return hasDefault ? `${about} Default: ${rule.default}.` : about
}
