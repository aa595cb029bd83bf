import { readFileSync, writeFileSync } from 'node:fs'
import type { Figures } from './figures.ts'

/** Candidates whose timely answers differ by less than this share count as equally good. */
const TIE = 0.01

/** Keys of `waiter-app.yaml`. */
export type Settings = Readonly<Record<string, string | number | boolean>>

/** A candidate has figures once a search has run it. */
export interface Candidate extends Partial<Pick<Figures, 'timely' | 'instanceSeconds'>> {
  readonly settings: Settings
}

export interface Search {
  /** Says in a sentence where the figures come from. */
  readonly method: string
  readonly candidates: readonly Candidate[]
}

/** Of the candidates with the most timely answers, returns the cheapest. Before a search, that is the first. */
export function chooseBest<Each extends Candidate>(candidates: readonly Each[]): Each {
  const most = Math.max(...candidates.map(({ timely = 0 }) => timely))
  const good = candidates.filter(({ timely = 0 }) => timely >= most * (1 - TIE))
  return good.toSorted((a, b) => (a.instanceSeconds ?? 0) - (b.instanceSeconds ?? 0))[0]!
}

export function readSearch(file: string, caseName: string): Search {
  const search = readSearches(file)[caseName]
  if (search === undefined) throw new Error(`${file} has no candidates for ${caseName}`)
  return search
}

export function writeSearch(file: string, caseName: string, search: Search): void {
  writeFileSync(file, `${JSON.stringify({ ...readSearches(file), [caseName]: search }, null, 2)}\n`)
}

function readSearches(file: string): Record<string, Search> {
  return JSON.parse(readFileSync(file, 'utf8'))
}
