import { isJsonObject, type JsonObject } from '../values/json.ts'
import { isReservedEnvName } from '../values/map-checks.ts'
import { integerBetween, integerFrom, oneOf } from '../values/value-checks.ts'
import { inspectExtraField } from './extra-fields.ts'
import { cpuLimitOf, type PodTemplate, podTemplate } from './pod-template.ts'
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

/** The parameters that only pods have. */
export interface PodParameters {
  readonly 'config-maps': readonly DataSource[]
  readonly gpus: number
  readonly 'node-selector': Readonly<Record<string, string>>
  readonly 'pod-template': PodTemplate
  readonly secrets: readonly DataSource[]
  readonly 'service-account': string
  readonly tolerations: readonly JsonObject[]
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

const SHAPES: Readonly<Record<keyof PodParameters, Shape>> = {
  'config-maps': listOf(dataSource('config-maps')),
  gpus: checked(integerBetween(0, 64)),
  'node-selector': textsBy(labelKey),
  'pod-template': podTemplate,
  secrets: listOf(dataSource('secrets')),
  'service-account': granted('service-accounts'),
  tolerations: listOf(toleration),
}

const PROBLEMS_SHOWN_MAX = 10
const MILLICPUS = 1000

/** The part of the cluster's settings that decides which fields a pod template may have. */
export interface PodFieldsConfig {
  /** The fields that an administrator allows in addition to Waiter's own list, such as `spec.volumes.nfs`. */
  readonly extraPodFields?: readonly string[] | undefined
}

/** Without `config`, as in a client, the check accepts every field that an administrator could allow. */
export function checkPodParameter(
  parameter: keyof PodParameters,
): (value: unknown, name: string, config?: PodFieldsConfig) => string | undefined {
  return (value, name, config) => {
    const found = startInspection(config === undefined ? 'any' : (config.extraPodFields ?? []))
    SHAPES[parameter](value, name, found)
    return found.problems.length === 0 ? undefined : found.problems.slice(0, PROBLEMS_SHOWN_MAX).join('\n')
  }
}

/** The pod parameters that a description uses. Other platforms refuse them. */
export function listPodParameters(description: Partial<PodParameters>): readonly (keyof PodParameters)[] {
  const names = Object.keys(SHAPES) as (keyof PodParameters)[]
  return names.filter(name => description[name] !== undefined && description[name] !== 0)
}

/**
 * Lists the problems in a description's pod parameters, and the resources in them that need an administrator's grant.
 */
export function inspectPodParameters(description: Partial<PodParameters>, config: PodFieldsConfig = {}): Inspection {
  const found = startInspection(config.extraPodFields ?? [], description['service-account'])
  for (const name of listPodParameters(description)) SHAPES[name](description[name], name, found)
  return found
}

/** Lists the fields of a pod template that release 0.2.0 rejects. */
export function findNewPodFields(template: unknown): readonly string[] {
  const found = startInspection('any')
  podTemplate(template, 'pod-template', found)
  return found.newFields
}

/** Reports a CPU limit below the CPU request, for which Kubernetes would refuse the pods. */
export function findCpuLimitConflict(description: Partial<PodParameters> & { cpus?: number }): string | undefined {
  const { cpus = 0 } = description
  const limit = cpuLimitOf(description['pod-template'])
  if (limit === undefined) return undefined
  const millicpus = limit.endsWith('m') ? Number(limit.slice(0, -1)) : Math.round(Number(limit) * MILLICPUS)
  if (millicpus >= Math.max(1, Math.round(cpus * MILLICPUS))) return undefined
  return `resources.limits.cpu of the container app in pod-template (${limit}) must be positive and at least cpus (${cpus})`
}

function startInspection(extraFields: readonly string[] | 'any', serviceAccount = 'default'): Inspection {
  const found: Inspection = {
    problems: [],
    grants: [],
    newFields: [],
    serviceAccount,
    inspectExtra: (value, path, refusal) => inspectExtraField({ value, path, refusal }, extraFields, found),
  }
  return found
}
