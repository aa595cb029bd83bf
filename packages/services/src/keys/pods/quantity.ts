const UNITS: Readonly<Record<string, number>> = {
  n: 1e-9,
  u: 1e-6,
  m: 1e-3,
  '': 1,
  k: 1e3,
  M: 1e6,
  G: 1e9,
  T: 1e12,
  P: 1e15,
  E: 1e18,
  Ki: 2 ** 10,
  Mi: 2 ** 20,
  Gi: 2 ** 30,
  Ti: 2 ** 40,
  Pi: 2 ** 50,
  Ei: 2 ** 60,
}
const QUANTITY = /^([+-]?(?:\d+\.?\d*|\.\d+)(?:[eE][+-]?\d+)?)([a-zA-Z]*)$/

/** Parses a Kubernetes quantity (`500m`, `1.5`, `256Mi`, `1e3`). Returns undefined if it is invalid. */
export function parseQuantity(text: string): number | undefined {
  const [, number = '', unit = ''] = QUANTITY.exec(text.trim()) ?? []
  const factor = Object.hasOwn(UNITS, unit) ? UNITS[unit] : undefined
  return number === '' || factor === undefined ? undefined : Number(number) * factor
}
