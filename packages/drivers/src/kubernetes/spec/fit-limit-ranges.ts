import type { Container, LimitRange, PodSpec } from '../api/objects.ts'
import { isOwnContainer } from './release-fields.ts'
import { amountOf, findDefaultLimit, listRules, RESIZABLE, type Resizable, roundUp } from './standby-requests.ts'

/** Changes the resources of Waiter's own containers as far as the LimitRanges require. No key of a token sets them. */
export function fitOwnContainers(spec: PodSpec, ranges: readonly LimitRange[]): PodSpec {
  const fit = (container: Container): Container =>
    isOwnContainer(container.name)
      ? RESIZABLE.reduce((one, key) => fitResource(one, key, ranges), container)
      : container
  const { containers = [], initContainers } = spec
  return {
    ...spec,
    containers: containers.map(fit),
    ...(initContainers && { initContainers: initContainers.map(fit) }),
  }
}

function fitResource(container: Container, key: Resizable, ranges: readonly LimitRange[]): Container {
  const { requests = {}, limits = {} } = container.resources ?? {}
  const rules = listRules(ranges)
  const ofContainers = rules.filter(({ type }) => type === 'Container')
  const minima = ofContainers.map(({ min }) => min?.[key])
  const maxima = ofContainers.map(({ max }) => max?.[key])
  const ownLimit = limits[key] && smallest([largest([limits[key], ...minima]), ...maxima])
  const limit = ownLimit ?? findDefaultLimit(key, ranges)
  const ratio = amountOf(smallest(rules.map(rule => rule.maxLimitRequestRatio?.[key])))
  const floor = ratio > 0 ? roundUp(key, amountOf(limit) / ratio) : undefined
  const request = smallest([largest([requests[key], floor, ...minima]), limit])
  const resources = {
    requests: { ...requests, ...(request && { [key]: request }) },
    limits: { ...limits, ...(ownLimit && { [key]: ownLimit }) },
  }
  return { ...container, resources }
}

type Quantities = readonly (string | undefined)[]

// Sorting puts undefined last, whatever the order.
function smallest(quantities: Quantities): string | undefined {
  return quantities.toSorted((a, b) => amountOf(a) - amountOf(b))[0]
}

function largest(quantities: Quantities): string | undefined {
  return quantities.toSorted((a, b) => amountOf(b) - amountOf(a))[0]
}
