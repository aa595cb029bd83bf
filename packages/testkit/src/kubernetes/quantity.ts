const FACTORS: Readonly<Record<string, number>> = {
  n: 1e-9,
  u: 1e-6,
  m: 1e-3,
  '': 1,
  k: 1e3,
  M: 1e6,
  G: 1e9,
  T: 1e12,
  Ki: 2 ** 10,
  Mi: 2 ** 20,
  Gi: 2 ** 30,
  Ti: 2 ** 40,
}

/** Parses a Kubernetes quantity, such as `100m`, `1.5` or `64Mi`. */
export function parseQuantity(text: string | number): number {
  const found = /^([+-]?[\d.]+(?:[eE][+-]?\d+)?)([a-zA-Z]*)$/.exec(String(text))
  const factor = found === null ? undefined : FACTORS[found[2] as string]
  if (found === null || factor === undefined) throw new Error(`"${text}" is no quantity`)
  return Number(found[1]) * factor
}
