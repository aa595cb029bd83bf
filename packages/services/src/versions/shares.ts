/** So many requests `of` a total were `bad`. */
export interface Share {
  readonly bad: number
  readonly of: number
}

export const NO_SHARE: Share = { bad: 0, of: 0 }

/** The log-likelihood ratio from which two shares count as different. Five failures beside five successes reach it. */
const EVIDENCE_MIN = 6.9

export function rateOf({ bad, of }: Share): number {
  return of <= 0 ? 0 : bad / of
}

/** Returns true if the lower bound of the rate, by the Wilson score interval at 99 % confidence, is above the limit. */
export function isSurelyAbove(share: Share, limit: number): boolean {
  const Z = 2.576
  const [rate, { of }] = [rateOf(share), share]
  if (rate <= limit) return false
  const z2 = Z * Z
  const spread = Z * Math.sqrt((rate * (1 - rate) + z2 / (4 * of)) / of)
  return (rate + z2 / (2 * of) - spread) / (1 + z2 / of) > limit
}

/** Returns true if chance hardly explains that the two rates differ. It allows for few requests on either side. */
export function areDifferent(one: Share, other: Share): boolean {
  const both = { bad: one.bad + other.bad, of: one.of + other.of }
  return logLikelihood(one) + logLikelihood(other) - logLikelihood(both) >= EVIDENCE_MIN
}

export function percentOf(share: Share): string {
  return `${(rateOf(share) * 100).toFixed(1)} %`
}

function logLikelihood({ bad, of }: Share): number {
  const term = (count: number): number => (count <= 0 ? 0 : count * Math.log(count / of))
  return term(bad) + term(of - bad)
}
