import type { Resource } from '../messages.ts'

/**
 * Resources in a form that is easy to add and compare. A key is `name role`, or `ports role number` for one port.
 * Scalars count in thousandths, as in Mesos.
 */
export type Amounts = ReadonlyMap<string, number>

export function toAmounts(resources: readonly Resource[] = []): Amounts {
  const amounts = new Map<string, number>()
  const add = (key: string, amount: number): unknown => amounts.set(key, (amounts.get(key) ?? 0) + amount)
  for (const { name, role = '*', scalar, ranges } of resources) {
    if (scalar !== undefined) add(`${name} ${role}`, Math.round(scalar.value * 1000))
    for (const { begin, end } of ranges?.range ?? [])
      for (let port = begin; port <= end; port++) add(`${name} ${role} ${port}`, 1)
  }
  return amounts
}

export function toResources(amounts: Amounts, allocatedTo: string): readonly Resource[] {
  const resources: Resource[] = []
  const rangesByRole = new Map<string, { begin: number; end: number }[]>()
  for (const [key, amount] of amounts) {
    const [name = '', role = '*', port] = key.split(' ')
    const common = { name, role, allocation_info: { role: allocatedTo } }
    if (port === undefined) {
      resources.push({ ...common, type: 'SCALAR', scalar: { value: amount / 1000 } })
      continue
    }
    const range = rangesByRole.getOrInsertComputed(role, () => [])
    const last = range.at(-1)
    if (last === undefined) resources.push({ ...common, type: 'RANGES', ranges: { range } })
    if (last?.end === Number(port) - 1) last.end += 1
    else range.push({ begin: Number(port), end: Number(port) })
  }
  return resources
}

export function sum(parts: readonly Amounts[]): Amounts {
  const total = new Map<string, number>()
  for (const part of parts) for (const [key, amount] of part) total.set(key, (total.get(key) ?? 0) + amount)
  return total
}

export function subtract(whole: Amounts, part: Amounts): Amounts {
  const rest = [...whole].map(([key, amount]) => [key, amount - (part.get(key) ?? 0)] as const)
  return new Map(rest.filter(([, amount]) => amount > 0))
}

export function contains(whole: Amounts, part: Amounts): boolean {
  return subtract(part, whole).size === 0
}

export function select(amounts: Amounts, where: (name: string, role: string) => boolean): Amounts {
  return new Map([...amounts].filter(([key]) => where(...(key.split(' ') as [string, string]))))
}
