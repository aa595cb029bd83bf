/** Computes the requests that containers keep on standby. Limits never change, so no container has to restart. */

import { MIB } from '@waiter/base'
import { APP_CONTAINER, parseQuantity } from '@waiter/services'
import type { Container, LimitRange, PodSpec } from '../api/objects.ts'

export const RESIZABLE = ['cpu', 'memory'] as const
export type Resizable = (typeof RESIZABLE)[number]
export type Requests = Readonly<Partial<Record<Resizable, string>>>
/** The requests of a pod's containers, by their names. */
export type PodRequests = Readonly<Record<string, Requests>>

/** The smallest request of each resource, counted in its unit. A resize cannot remove a request. */
const UNITS = {
  cpu: { suffix: 'm', size: 0.001, least: 1 },
  memory: { suffix: 'Mi', size: MIB, least: 8 },
} as const
/** This much is subtracted before rounding up, so that an error of floating point cannot add a unit. */
const EPSILON = 1e-9

/** A container that runs as long as its pod. Only those can be resized. */
export interface SizedContainer extends Pick<Container, 'name' | 'resources'> {
  /** The container's JSON pointer in the pod. */
  readonly path: string
  /** True if its `resizePolicy` makes a resize restart it. */
  readonly restartsOnResize: boolean
}

export function listSizedContainers(spec: PodSpec = {}): readonly SizedContainer[] {
  return (['containers', 'initContainers'] as const).flatMap(list =>
    (spec[list] ?? []).flatMap(({ name, resources = {}, restartPolicy, resizePolicy = [] }, at) => {
      if (list === 'initContainers' && restartPolicy !== 'Always') return []
      const restartsOnResize = resizePolicy.some(policy => policy.restartPolicy === 'RestartContainer')
      return [{ name, resources, restartsOnResize, path: `/spec/${list}/${at}` }]
    }),
  )
}

/** Copies the requests that can be resized, and ignores everything else. */
export function pickRequests(amounts: Readonly<Record<string, unknown>> | undefined): Requests {
  return Object.fromEntries(RESIZABLE.flatMap(key => (typeof amounts?.[key] === 'string' ? [[key, amounts[key]]] : [])))
}

/** Returns the lowest requests that the LimitRanges allow for a container. No request is raised or added. */
export function shrinkRequests(full: Requests, limits: Requests, ranges: readonly LimitRange[]): Requests {
  const rules = listRules(ranges)
  const shrink = (key: Resizable): string | undefined => {
    const { suffix, size, least } = UNITS[key]
    const limit = amountOf(limits[key] ?? findDefaultLimit(key, ranges))
    const floors = rules.flatMap(({ min, maxLimitRequestRatio }) => [
      amountOf(min?.[key]),
      limit / (amountOf(maxLimitRequestRatio?.[key]) || Number.POSITIVE_INFINITY),
    ])
    const units = Math.max(least, ...floors.map(floor => Math.ceil(floor / size - EPSILON)))
    return units * size < amountOf(full[key]) ? `${units}${suffix}` : full[key]
  }
  return pickRequests({ cpu: shrink('cpu'), memory: shrink('memory') })
}

/**
 * Lowers the requests of init containers that ask for no more than the service's own container. The size of the pod
 * stays the same. A pod reserves at least what its largest init container requests, and a resize cannot change that.
 */
export function shrinkInitContainers(spec: PodSpec, ranges: readonly LimitRange[]): PodSpec {
  const app = spec.containers?.find(({ name }) => name === APP_CONTAINER)?.resources
  const cpuLimit = app?.limits?.['cpu'] ?? findDefaultLimit('cpu', ranges)
  // Such a pod may be Guaranteed, and smaller requests would take that class from it.
  if (amountOf(cpuLimit) === amountOf(app?.requests?.['cpu'])) return spec
  const shrink = (container: Container): Container => {
    if (container.restartPolicy === 'Always') return container
    const { requests, limits = {} } = container.resources ?? {}
    // Kubernetes uses a limit as the request if there is none.
    const full = Object.entries(pickRequests({ ...limits, ...requests }))
    const covered = full.filter(([key, text]) => amountOf(text) <= amountOf(app?.requests?.[key]))
    const small = shrinkRequests(Object.fromEntries(covered), limits, ranges)
    return { ...container, resources: { limits, requests: { ...requests, ...small } } }
  }
  return { ...spec, initContainers: (spec.initContainers ?? []).map(shrink) }
}

/** Whether no amount of `actual` is below that of `wanted`. */
export function covers(actual: Requests | undefined, wanted: Requests | undefined): boolean {
  return RESIZABLE.every(key => amountOf(actual?.[key]) >= amountOf(wanted?.[key]))
}

export function sumMemoryMb(requests: PodRequests): number {
  return Math.ceil(Object.values(requests).reduce((sum, { memory }) => sum + amountOf(memory), 0) / MIB)
}

/** Lists the rules for containers and pods. If each container meets a rule for pods, the pod meets it too. */
export function listRules(ranges: readonly LimitRange[]): NonNullable<NonNullable<LimitRange['spec']>['limits']> {
  return ranges.flatMap(({ spec }) => spec?.limits ?? []).filter(({ type }) => type === 'Container' || type === 'Pod')
}

export function findDefaultLimit(key: Resizable, ranges: readonly LimitRange[]): string | undefined {
  return listRules(ranges).find(rule => rule.default?.[key] !== undefined)?.default?.[key]
}

/** Returns the smallest quantity in whole units that covers an amount. */
export function roundUp(key: Resizable, amount: number): string {
  return `${Math.ceil(amount / UNITS[key].size - EPSILON)}${UNITS[key].suffix}`
}

export function amountOf(text: string | undefined): number {
  return parseQuantity(text ?? '0') ?? 0
}
