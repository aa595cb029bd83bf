import { APP_CONTAINER } from '@waiter/services'
import { isOwnContainer } from '../spec/release-fields.ts'

type Side = 'requests' | 'limits'

/** The parameters that set resources of the service's own container. */
const PARAMETER_OF: ReadonlyMap<string, string> = new Map([
  ['requests.cpu', 'cpus'],
  ['requests.memory', 'mem'],
  ['limits.memory', 'mem'],
])
const SIDECARS_TOO = 'Other containers have their own resources in pod-template.'

/**
 * Says which field of a token to set if a ResourceQuota or a LimitRange has refused its pods. Returns undefined for any
 * other message.
 */
export function adviseOnLimits(message: string): string | undefined {
  const missing = [...message.matchAll(/(requests|limits)\.([\w-]+) for: ([\w,.-]+)/g)].flatMap(
    ([, side, resource = '', names = '']) => names.split(',').map(name => fieldOf(side as Side, resource, name)),
  )
  if (missing.length > 0) return `A ResourceQuota requires it: set ${[...new Set(missing)].join(', and ')}.`
  const [, defaulted] = /must be less than or equal to ([\w-]+) limit/.exec(message) ?? []
  if (defaulted !== undefined)
    return `The default limit of a LimitRange is below the request: set ${fieldOf('limits', defaulted)}. ${SIDECARS_TOO}`
  const [, bound, bounded = ''] = /(minimum|maximum) ([\w-]+) usage per (?:Container|Pod)/.exec(message) ?? []
  if (bound !== undefined)
    return `To meet the ${bound} of the LimitRange, set ${fieldOf(bound === 'minimum' ? 'requests' : 'limits', bounded)}. ${SIDECARS_TOO}`
  const [, compared] = /([\w-]+) max limit to request ratio/.exec(message) ?? []
  if (compared !== undefined)
    return `To meet the ratio of the LimitRange, set ${fieldOf('limits', compared)} closer to the request. ${SIDECARS_TOO}`
  return undefined
}

/** Names only the fields that lower what a full ResourceQuota lacks. None does for a quota on the number of pods. */
export function adviseOnQuota(message: string): string {
  const requested = /requested: (\S+)/.exec(message)?.[1] ?? ''
  const fields = [...requested.matchAll(/(?:(requests|limits)\.)?([^,=]+)=/g)].flatMap(
    ([, side = 'requests', resource = '']) => {
      if (resource.endsWith('/gpu')) return 'gpus'
      return resource.endsWith('pods') ? [] : fieldOf(side as Side, resource)
    },
  )
  const first = fields.length === 0 ? 'Stop' : `Lower ${[...new Set(fields)].join(' and ')}, stop`
  return `${first} other services, or ask for a larger quota.`
}

function fieldOf(side: Side, resource: string, container: string = APP_CONTAINER): string {
  // Waiter's own containers get their CPU limit from that of the service.
  const name = isOwnContainer(container) ? APP_CONTAINER : container
  const parameter = name === APP_CONTAINER ? PARAMETER_OF.get(`${side}.${resource}`) : undefined
  return parameter ?? `resources.${side}.${resource} of the container ${name} in pod-template`
}
