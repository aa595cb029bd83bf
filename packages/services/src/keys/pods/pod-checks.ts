import { isJsonObject, type JsonObject } from '../../values/json.ts'
import {
  integerBetween,
  integerFrom,
  oneOf,
  TEXT_MAP_SCHEMA,
  TEXT_SCHEMA,
  type TypedCheck,
  type ValueSchema,
} from '../../values/value-checks.ts'
import { isReservedEnvName } from '../checks/map-checks.ts'
import { inspectExtraField } from './extra-fields.ts'
import { type PodTemplate, podTemplate } from './pod-template.ts'
import {
  absolutePath,
  checked,
  fields,
  type GrantKind,
  granted,
  type Inspection,
  labelKey,
  listOf,
  matching,
  type Shape,
  text,
  textsBy,
} from './shapes.ts'

/** How a pod gets a Secret or a ConfigMap: as files at `path`, or else as environment variables. */
export interface DataSource {
  readonly name: string
  /** The key to use. If absent, all keys are used. */
  readonly key?: string
  /** The variable that gets the value of `key`. */
  readonly env?: string
  readonly path?: string
}

function dataSource(kind: GrantKind): Shape {
  const shape = fields(
    {
      name: granted(kind),
      key: matching(/^[\w.-]{1,253}$/, 'a key of letters, digits, dots, dashes and underscores'),
      env: matching(/^[A-Za-z_]\w{0,511}$/, 'the name of an environment variable'),
      path: absolutePath,
    },
    ['name'],
  )
  return (value, path, found) => {
    shape(value, path, found)
    if (!isJsonObject(value)) return
    const isOneVariable = value.key !== undefined && value.path === undefined
    if (isOneVariable !== (value.env !== undefined))
      found.problems.push(`${path} must have name alone, or with path, with key and path, or with key and env.`)
    if (typeof value.env === 'string' && isReservedEnvName(value.env))
      found.problems.push(`${path}.env is reserved: Waiter sets this variable itself.`)
  }
}

/**
 * The allowed fields of a Kubernetes toleration. `key` is required, because a toleration without one would match every
 * taint.
 */
const toleration = fields(
  {
    key: granted('tolerations', labelKey),
    operator: checked(oneOf(['Equal', 'Exists'])),
    value: text,
    effect: checked(oneOf(['NoSchedule', 'PreferNoSchedule', 'NoExecute'])),
    tolerationSeconds: checked(integerFrom(0)),
  },
  ['key'],
)

const DATA_SOURCES_SCHEMA: ValueSchema = {
  type: 'array',
  items: {
    type: 'object',
    required: ['name'],
    properties: {
      name: {
        ...TEXT_SCHEMA,
        description: 'Its name in this namespace. Without key and path, each key becomes a variable.',
      },
      key: { ...TEXT_SCHEMA, description: 'The only key to use. It becomes the variable in env, or the file at path.' },
      env: { ...TEXT_SCHEMA, description: 'The name of the variable that gets the value of key.' },
      path: {
        ...TEXT_SCHEMA,
        description: 'The directory in which each key becomes a file. With key, the path of its file.',
      },
    },
  },
}
/** Only the check knows the fields, because an administrator can allow more. */
const ANY_FIELDS: ValueSchema = { type: 'object' }

export const checkConfigMaps = podCheck<readonly DataSource[]>(DATA_SOURCES_SCHEMA, listOf(dataSource('config-maps')))
export const checkGpus = podCheck<number>({ type: 'integer' }, checked(integerBetween(0, 64)))
export const checkNodeSelector = podCheck<Readonly<Record<string, string>>>(TEXT_MAP_SCHEMA, textsBy(labelKey))
export const checkPodTemplate = podCheck<PodTemplate>(ANY_FIELDS, podTemplate)
export const checkSecrets = podCheck<readonly DataSource[]>(DATA_SOURCES_SCHEMA, listOf(dataSource('secrets')))
export const checkServiceAccount = podCheck<string>(TEXT_SCHEMA, granted('service-accounts'))
export const checkTolerations = podCheck<readonly JsonObject[]>(
  { type: 'array', items: ANY_FIELDS },
  listOf(toleration),
)

const PROBLEMS_SHOWN_MAX = 10

/** The part of the cluster's settings that decides which fields a pod template may have. */
export interface PodFieldsConfig {
  /** The fields that an administrator allows in addition to Waiter's own list, such as `spec.volumes.nfs`. */
  readonly extraPodFields?: readonly string[] | undefined
}

/** The check of a parameter that becomes a part of the pods. Its shape also tells which grants a value needs. */
export interface PodCheck<Value> extends TypedCheck<Value> {
  readonly shape: Shape
}

/** Without `config`, as in a client, the check accepts every field that an administrator could allow. */
function podCheck<Value>(schema: ValueSchema, shape: Shape): PodCheck<Value> {
  const check = (value: unknown, name: string, config?: PodFieldsConfig): string | undefined => {
    const found = startInspection(config === undefined ? 'any' : (config.extraPodFields ?? []))
    shape(value, name, found)
    return found.problems.length === 0 ? undefined : found.problems.slice(0, PROBLEMS_SHOWN_MAX).join('\n')
  }
  return Object.assign(check, { schema, shape })
}

export function startInspection(extraFields: readonly string[] | 'any', serviceAccount = 'default'): Inspection {
  const found: Inspection = {
    problems: [],
    grants: [],
    serviceAccount,
    inspectExtra: (value, path, refusal) => inspectExtraField({ value, path, refusal }, extraFields, found),
  }
  return found
}
