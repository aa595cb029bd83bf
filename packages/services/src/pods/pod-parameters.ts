import { isJsonObject, type JsonObject } from '../values/json.ts'
import { isReservedEnvName } from '../values/map-checks.ts'
import { integerBetween, integerFrom, oneOf, type ValueCheck } from '../values/value-checks.ts'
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
  toCheck,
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

export function checkPodParameter(name: keyof PodParameters): ValueCheck {
  return toCheck(SHAPES[name])
}

/** The pod parameters that a description uses. Other platforms refuse them. */
export function listPodParameters(description: Partial<PodParameters>): readonly (keyof PodParameters)[] {
  const names = Object.keys(SHAPES) as (keyof PodParameters)[]
  return names.filter(name => description[name] !== undefined && description[name] !== 0)
}

/**
 * Lists the problems in a description's pod parameters, and the resources in them that need an administrator's grant.
 */
export function inspectPodParameters(description: Partial<PodParameters>): Inspection {
  const found: Inspection = { problems: [], grants: [] }
  for (const name of listPodParameters(description)) SHAPES[name](description[name], name, found)
  return found
}
