import { nearestWord } from '@waiter/base'
import { POLICIES, type PolicyName, scaleSpecOf } from '@waiter/scaling'
import type { Setup } from '@waiter/scaling/simulator'
import {
  computeEffectiveDescription,
  createServicesConfig,
  PARAMETERS,
  type ServiceDescription,
} from '@waiter/services'
import { cliError } from '../errors.ts'

/** The parameters that have an effect in a simulation. */
export const SIMULATED_PARAMETERS = PARAMETERS.filter(({ name }) =>
  /^(?:kpa-.*|scale-.*|m(?:in|ax)-instances|price|wear|concurrency-level|jitter-threshold|idle-timeout-mins)$/.test(
    name,
  ),
)

/** A policy with its settings: one row of the result. */
export interface Variant {
  readonly label: string
  readonly policy: PolicyName
  readonly parameters: ServiceDescription
}

export interface VariantOptions {
  readonly policy?: readonly string[]
  readonly set?: readonly string[]
  readonly slots?: string
  readonly price?: string
  readonly wear?: string
}

export function parseVariants({
  policy = Object.keys(POLICIES),
  set = [],
  slots,
  price,
  wear,
}: VariantOptions): readonly Variant[] {
  const flags = Object.entries({ 'concurrency-level': slots, price, wear }).filter(([, value]) => value !== undefined)
  const shared = [...set, ...flags.map(flag => flag.join('='))].map(parseSetting)
  return policy
    .flatMap(list => list.split(','))
    .map(label => {
      const [name = '', ...settings] = label.trim().split(':')
      if (!Object.hasOwn(POLICIES, name))
        throw cliError(
          'usage',
          `--policy takes adaptive, kpa, waiter, or a variant such as adaptive:price=40:wear=3, not ${JSON.stringify(label)}`,
        )
      const own = settings.map(parseSetting)
      if (own.some(([parameter]) => parameter === 'concurrency-level'))
        throw cliError('usage', 'all policies share one concurrency-level; set it with --slots')
      return { label, policy: name as PolicyName, parameters: Object.fromEntries([...shared, ...own]) }
    })
}

function parseSetting(setting: string): readonly [string, string | number] {
  const [, name, text = ''] = /^([^=]+)=(.+)$/.exec(setting) ?? []
  if (name === undefined) throw cliError('usage', `write a setting as NAME=VALUE, not ${JSON.stringify(setting)}`)
  const rule = SIMULATED_PARAMETERS.find(known => known.name === name)
  if (rule === undefined) {
    const names = SIMULATED_PARAMETERS.map(known => known.name)
    const nearest = nearestWord(name, names)
    const hint = nearest === undefined ? `use one of ${names.join(', ')}` : `did you mean ${nearest}?`
    throw cliError('usage', `the simulator has no parameter ${JSON.stringify(name)}; ${hint}`)
  }
  const value = Number.isNaN(Number(text)) ? text : Number(text)
  const problem = rule.check(value, rule.name)
  if (problem !== undefined) throw cliError('usage', problem)
  return [name, value]
}

/** Fills in the defaults that a service with this policy gets. */
export function setupOf(
  policy: PolicyName,
  parameters: ServiceDescription,
): Pick<Setup, 'policy' | 'spec' | 'idleTimeoutSeconds'> {
  const effective = computeEffectiveDescription({ ...parameters, 'scaling-policy': policy }, createServicesConfig())
  const idleMinutes = (policy === 'waiter' ? effective : parameters)['idle-timeout-mins']
  const minInstances = Math.max(parameters['min-instances'] ?? 0, policy === 'waiter' || idleMinutes === 0 ? 1 : 0)
  if (minInstances > effective['max-instances'])
    throw cliError(
      'usage',
      `min-instances (${minInstances}) is more than max-instances (${effective['max-instances']})`,
    )
  // A service that can scale to zero has no idle timeout unless it sets one, so its autoscaler keeps its plan and the
  // traffic history that it has learned.
  const timeoutMinutes = minInstances > 0 ? effective['idle-timeout-mins'] : idleMinutes
  return {
    policy: POLICIES[policy],
    spec: { ...scaleSpecOf(effective, { isStale: false }), minInstances },
    idleTimeoutSeconds: (timeoutMinutes || Number.POSITIVE_INFINITY) * 60,
  }
}
