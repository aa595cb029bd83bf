import type { Durations } from '@waiter/base'
import type { MetricFamily } from '@waiter/protocol'
import { headOf, type LogHistogram, type Measures, type MetricName } from '@waiter/router'

type Labels = Readonly<Record<string, string | number>>

const US_PER_SECOND = 1e6
/** The latency buckets end at 2^n microseconds for these values of n, from 128 µs to 134 s. */
const LATENCY_EXPONENTS = [7, 9, 11, 13, 15, 17, 19, 21, 23, 25, 27] as const
const LATENCY_BOUNDS = LATENCY_EXPONENTS.map(exponent => 2 ** exponent / US_PER_SECOND)

/** Collects series by family. */
export class Page {
  readonly #families = new Map<string, MetricFamily>()
  /** The labels that every series gets. */
  readonly #labels: Labels

  constructor(labels: Labels) {
    this.#labels = labels
  }

  add(name: MetricName, value: number, labels: Labels = {}): void {
    this.#linesOf(name).push(`${name}${this.#render(labels)} ${value}`)
  }

  /** Adds a histogram unless it is empty, because most of the page would otherwise be zeros. */
  addHistogram(name: MetricName, histogram: LogHistogram, labels: Labels): void {
    if (histogram.count === 0) return
    const counts = LATENCY_EXPONENTS.map(exponent => histogram.countBelowPowerOfTwo(exponent))
    this.addDurations(
      name,
      { bounds: LATENCY_BOUNDS, counts, count: histogram.count, sum: histogram.sum / US_PER_SECOND },
      labels,
    )
  }

  addDurations(name: MetricName, { bounds, counts, count, sum }: Durations, labels: Labels = {}): void {
    const lines = this.#linesOf(name)
    const rendered = this.#render(labels)
    const bucket = `${name}_bucket${rendered === '' ? '{' : `${rendered.slice(0, -1)},`}le=`
    for (const [index, bound] of bounds.entries()) lines.push(`${bucket}"${bound}"} ${counts[index]}`)
    lines.push(`${bucket}"+Inf"} ${count}`, `${name}_sum${rendered} ${sum}`, `${name}_count${rendered} ${count}`)
  }

  families(): Measures {
    return [...this.#families.values()]
  }

  #render(labels: Labels): string {
    return renderLabels({ ...this.#labels, ...labels })
  }

  #linesOf(name: MetricName): string[] {
    const family = this.#families.getOrInsertComputed(name, () => ({ head: headOf(name), lines: [] }))
    return family.lines
  }
}

function renderLabels(labels: Labels): string {
  const pairs = Object.entries(labels).map(([name, value]) => `${name}="${escapeLabel(String(value))}"`)
  return pairs.length === 0 ? '' : `{${pairs.join(',')}}`
}

function escapeLabel(value: string): string {
  return value.replaceAll('\\', '\\\\').replaceAll('"', '\\"').replaceAll('\n', '\\n')
}
