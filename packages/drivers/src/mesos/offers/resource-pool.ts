import type { Range, Resource } from '../api/messages.ts'

/** Mesos computes with three decimal places. Counting in thousandths avoids rounding errors. */
const UNITS = 1_000
const SCALARS = ['cpus', 'mem', 'gpus'] as const

/** The resources that one task needs. */
export interface Needs {
  readonly cpus: number
  readonly mem: number
  readonly gpus?: number | undefined
  readonly ports: number
}

/** The resources that one task gets. */
export interface Share {
  readonly resources: readonly Resource[]
  readonly ports: readonly number[]
}

interface Stock {
  readonly resource: Resource
  /** The remaining amount: thousandths for a scalar resource, or a count for ports. */
  left: number
  readonly ranges: Range[]
}

/** The resources of all offers of one agent. Reserved ones are used first, because no other role can use them. */
export class ResourcePool {
  readonly #stocks: readonly Stock[]
  readonly #chance: () => number

  constructor(resources: readonly Resource[], chance: () => number) {
    const rank = ({ role = '*' }: Resource): number => (role === '*' ? 1 : 0)
    this.#chance = chance
    this.#stocks = resources
      .toSorted((a, b) => rank(a) - rank(b))
      .map(resource => {
        const ranges = [...(resource.ranges?.range ?? [])]
        const ports = ranges.reduce((count, range) => count + sizeOf(range), 0)
        return { resource, ranges, left: resource.scalar ? Math.round(resource.scalar.value * UNITS) : ports }
      })
  }

  get hasGpus(): boolean {
    return this.#left('gpus') > 0
  }

  fits(needs: Needs): boolean {
    return this.lacks(needs).length === 0
  }

  /** Returns the resources that are insufficient for these needs. */
  lacks(needs: Needs): readonly (keyof Needs)[] {
    const scalars = SCALARS.filter(name => this.#left(name) < toUnits(needs[name]))
    return this.#left('ports') < needs.ports ? [...scalars, 'ports'] : scalars
  }

  /** Allocates resources. The caller must have checked that enough are left. */
  take(needs: Needs): Share {
    const resources: Resource[] = []
    const ports: number[] = []
    for (const name of SCALARS)
      for (const [{ resource }, units] of this.#draw(name, toUnits(needs[name])))
        resources.push({ ...resource, scalar: { value: units / UNITS } })
    for (const [{ resource, ranges, left }, count] of this.#draw('ports', needs.ports)) {
      // Choose ports at random, so that a late request for an ended instance is unlikely to reach a new one on its
      // port.
      const taken = Array.from({ length: count }, (_, done) =>
        cutOut(ranges, Math.floor(this.#chance() * (left + count - done))),
      )
      taken.sort((a, b) => a - b)
      ports.push(...taken)
      resources.push({ ...resource, ranges: { range: taken.map(port => ({ begin: port, end: port })) } })
    }
    return { resources, ports }
  }

  #left(name: string): number {
    return this.#stocks.reduce((sum, { resource, left }) => (resource.name === name ? sum + left : sum), 0)
  }

  /** Subtracts an amount from the pool, and yields how much was taken from each offered resource. */
  *#draw(name: string, amount: number): Generator<[Stock, number]> {
    let missing = amount
    for (const stock of this.#stocks) {
      const part = stock.resource.name === name ? Math.min(missing, stock.left) : 0
      stock.left -= part
      missing -= part
      if (part > 0) yield [stock, part]
    }
  }
}

function toUnits(amount = 0): number {
  return amount === 0 ? 0 : Math.max(1, Math.round(amount * UNITS))
}

function sizeOf({ begin, end }: Range): number {
  return end - begin + 1
}

/** Removes the port at this position from the ranges, and returns it. */
function cutOut(ranges: Range[], position: number): number {
  let offset = position
  for (const [index, range] of ranges.entries()) {
    if (offset < sizeOf(range)) {
      const port = range.begin + offset
      ranges.splice(index, 1, { ...range, end: port - 1 }, { ...range, begin: port + 1 })
      return port
    }
    offset -= sizeOf(range)
  }
  throw new Error(`the ranges have no port at position ${position}`)
}
