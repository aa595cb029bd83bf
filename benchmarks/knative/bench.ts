import type { Pods } from './pods.ts'
import type { Service, Settings, System } from './system.ts'
import type { Row } from './turns.ts'

/** A system with the settings under which it is measured. */
export interface Contestant {
  readonly label: string
  readonly system: System
  readonly settings: Settings
}

export interface Bench {
  readonly pods: Pods
  /** Waiter and Knative, with their defaults. */
  readonly defaults: readonly [Contestant, Contestant]
  /** The same two, with an equal limit of requests for each pod. */
  readonly limited: readonly Contestant[]
  readonly rounds: number
  /** The length of one turn under load. */
  readonly seconds: number
  /** Is aborted when the row is over, so that a failed row sends no load into the later ones. */
  readonly signal: AbortSignal
  /** Creates services that are removed at the end of the row, or earlier by `remove`. */
  create(contestant: Contestant, count: number): Promise<Service[]>
  /** Deletes the services, and waits until their pods are gone. A failure is only printed, so that it costs no figures. */
  remove(services: readonly Service[]): Promise<void>
}

/** A row creates the services that must begin at zero, and returns its measurement. All rows then share one wait for zero. */
export type PrepareRow = (bench: Bench) => Promise<() => Promise<Row>>

/** Measures a row, and adds Waiter's elections during all of it, including the turns of Knative. */
export async function withElections({ label, system }: Contestant, measure: () => Promise<Row>): Promise<Row> {
  const before = await system.readTerm?.()
  const row = await measure()
  const after = await system.readTerm?.()
  if (before === undefined || after === undefined) return row
  return { ...row, [label]: { ...row[label], elections: after - before } }
}

/** Gives each contestant `count` services of its own. */
export async function withServices(bench: Bench, contestants: readonly Contestant[], count: number) {
  const all: (Contestant & { readonly services: readonly Service[] })[] = []
  for (const contestant of contestants) all.push({ ...contestant, services: await bench.create(contestant, count) })
  return all
}
