import { isJsonObject, type JsonObject } from '@waiter/services'

/**
 * Aggregates one service's metrics from several routers. Counters and meters are summed, except cluster-wide ones.
 * Quantiles are estimated as an average weighted by sample count.
 *
 * @example aggregateMetrics([{ counters: { total: 1 } }, { counters: { total: 2 } }]) // { counters: { total: 3 } }
 */
export function aggregateMetrics(parts: readonly JsonObject[]): Record<string, unknown> {
  const names = new Set(parts.flatMap(part => Object.keys(part)))
  const valuesOf = (name: string): unknown[] => parts.map(part => part[name])
  return Object.fromEntries([...names].map(name => [name, combine(name, valuesOf(name))]))
}

/**
 * The names of the instance counts that every router reports for the whole cluster. Summing them over the routers would
 * count each instance several times.
 */
const CLUSTER_FIGURES: ReadonlySet<string> = new Set(['healthy', 'unhealthy'])

function combine(name: string, given: readonly unknown[]): unknown {
  const values = given.filter(value => value !== undefined && value !== null)
  if (values.every(value => typeof value === 'number'))
    return CLUSTER_FIGURES.has(name) ? Math.max(0, ...values) : values.reduce((sum, value) => sum + value, 0)
  const objects = values.filter(isJsonObject)
  return objects.every(isHistogram) && objects.length > 0 ? combineHistograms(objects) : aggregateMetrics(objects)
}

interface Histogram extends JsonObject {
  readonly count: number
  readonly value: Readonly<Record<string, number>>
}

function combineHistograms(parts: readonly Histogram[]): Histogram {
  const count = parts.reduce((sum, part) => sum + part.count, 0)
  const names = new Set(parts.flatMap(part => Object.keys(part.value)))
  const value = [...names].map((name): [string, number] => {
    const known = parts.filter(part => Object.hasOwn(part.value, name))
    const weight = known.reduce((sum, part) => sum + part.count, 0)
    const sum = known.reduce((total, part) => total + (part.value[name] ?? 0) * part.count, 0)
    if (name === '0.0') return [name, Math.min(...known.map(part => part.value[name] ?? 0))]
    if (name === '1.0') return [name, Math.max(...known.map(part => part.value[name] ?? 0))]
    return [name, weight === 0 ? 0 : sum / weight]
  })
  return { count, value: Object.fromEntries(value) }
}

function isHistogram(value: JsonObject): value is Histogram {
  return typeof value['count'] === 'number' && isJsonObject(value['value'])
}
