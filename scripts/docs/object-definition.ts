/** The table of token keys as a CustomResourceDefinition. */
import {
  OBJECT_GROUP,
  OBJECT_KIND,
  OBJECT_NAME,
  OBJECT_PLURAL,
  OBJECT_SIZE_DEFAULTS,
  OBJECT_SPEC_KEYS,
  OBJECT_VERSION,
  plainAbout,
  STEP_STATES,
  TAGS_PER_TOKEN_MAX,
  TOKEN_KEYS,
  type TokenKey,
  type ValueSchema,
} from '@waiter/services'
import { stringify } from 'yaml'

const text = { type: 'string' }
const listOf = (items: object): object => ({ type: 'array', items })
const fields = (properties: object, required?: readonly string[]): object => ({ type: 'object', required, properties })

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

const STEP = fields(
  {
    version: text,
    state: { ...text, description: `One of: ${STEP_STATES.join(', ')}.` },
    reason: { ...text, description: 'Why the step waits, or has not succeeded.' },
    task: { ...text, description: 'The value for the annotation waiter/retry-step, and of the pod label waiter/task.' },
    pod: { ...text, description: 'The pod that runs the command. Without it, the command has not begun.' },
    startTime: { ...text, format: 'date-time' },
    key: { ...text, description: 'A hash of the version, the image and the command.' },
    serviceId: text,
    hasDataDirectory: { type: 'boolean' },
  },
  ['version', 'state', 'task', 'startTime', 'key', 'serviceId'],
)

const BY_NAME = { 'x-kubernetes-list-type': 'map', 'x-kubernetes-list-map-keys': ['name'] }

const DECLARED_TAGS = {
  description: 'Names for versions. A tag keeps its version, and lets all callers of the token reach it.',
  ...listOf(
    fields(
      {
        name: { ...text, maxLength: 63 },
        version: { ...text, description: 'The version parameter or the id of a version. Default: that of this spec.' },
      },
      ['name'],
    ),
  ),
  maxItems: TAGS_PER_TOKEN_MAX,
  ...BY_NAME,
}

const LISTED_TAG = fields(
  {
    name: text,
    version: text,
    id: { ...text, description: 'Names the code and the settings of the version.' },
    token: { ...text, description: 'The value for the header x-waiter-token.' },
    url: { ...text, description: 'The address of the tag, if one of the hosts can have one.' },
    problem: { ...text, description: 'Why the tag is not set as the spec says, or does not answer.' },
  },
  ['name'],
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
    output: { ...text, description: 'The last output of ended pods, while the annotation waiter/show-output is true.' },
    releaseSteps: { description: 'The runs of release-cmd, newest first.', ...listOf(STEP) },
    tags: { description: 'The tags, with their addresses.', ...listOf(LISTED_TAG) },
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
  const keys = TOKEN_KEYS.filter(({ name }) => OBJECT_SPEC_KEYS.includes(name))
  const properties = keys.map(key => [key.name, { description: describe(key), ...toStructural(key.check.schema) }])
  const spec = fields({ ...Object.fromEntries(properties), tags: DECLARED_TAGS }, ['image'])
  const openAPIV3Schema = {
    description: 'An HTTP service that Waiter runs while it has requests. Its token is named NAME.NAMESPACE.',
    ...fields(
      {
        apiVersion: text,
        kind: text,
        metadata: fields({ name: { ...text, pattern: OBJECT_NAME.source } }),
        spec: { description: 'The keys of the token, and its tags.', ...spec },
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

function describe(key: TokenKey): string {
  const sizes: Readonly<Record<string, number>> = OBJECT_SIZE_DEFAULTS
  const about = key.aboutInObjects ?? plainAbout(key)
  const value = sizes[key.name] ?? (key.aboutInObjects === undefined ? key.default : undefined)
  return value === undefined || typeof value === 'object' ? about : `${about} Default: ${value}.`
}

/** Converts a JSON Schema to the structural kind that Kubernetes requires. */
function toStructural(schema: ValueSchema): object {
  const keepsUnknown = { 'x-kubernetes-preserve-unknown-fields': true }
  // Kubernetes drops a null before it validates.
  const [type, ...otherTypes] = [schema.type].flat().filter(one => one !== 'null')
  // A structural schema has no type for a value that is, for example, a string or a map.
  if (otherTypes.length > 0) return keepsUnknown
  const { items, properties, additionalProperties } = schema
  if (type === 'object' && properties === undefined && additionalProperties === undefined)
    return { type, ...keepsUnknown }
  return {
    ...schema,
    type,
    enum: schema.enum?.filter(choice => choice !== null),
    items: items && toStructural(items),
    properties:
      properties && Object.fromEntries(Object.entries(properties).map(([name, one]) => [name, toStructural(one)])),
  }
}
