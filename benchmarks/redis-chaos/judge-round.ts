/** One attempt to append a unique id to a list. */
export interface Append {
  readonly id: string
  readonly outcome: 'written' | 'conflict' | 'unknown'
  /** Of an acknowledged write. */
  readonly version?: number
}

export interface Round {
  readonly appends: readonly Append[]
  /** Ids that Redis is known to have kept. */
  readonly kept: ReadonlySet<string>
  /** The list at the end, read with `redis-cli`. */
  readonly final: readonly string[]
  /** The list at the end, as each watcher has it. */
  readonly watched: readonly (readonly string[])[]
}

/** What the store has done wrong in a round, and how many acknowledged writes Redis lost by itself. */
export function judgeRound({ appends, kept, final, watched }: Round): { violations: string[]; lostByRedis: number } {
  const present = new Set(final)
  const written = appends.filter(({ outcome }) => outcome === 'written')
  const violations = [...kept].filter(id => !present.has(id)).map(id => `${id} is lost although Redis kept it`)
  for (const { id, outcome } of appends)
    if (outcome === 'conflict' && present.has(id)) violations.push(`${id} was refused, but applied`)
  if (present.size < final.length) violations.push('a write was applied twice')
  if (new Set(written.map(({ version }) => version)).size < written.length) violations.push('a version was used twice')
  if (watched.some(list => list.join() !== final.join())) violations.push('a watcher differs from Redis')
  if (written.length === 0) violations.push('no write was acknowledged')
  return { violations, lostByRedis: written.filter(({ id }) => !present.has(id) && !kept.has(id)).length }
}
