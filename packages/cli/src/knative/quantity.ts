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
const DURATION = /^(?:(\d+(?:\.\d+)?)h)?(?:(\d+(?:\.\d+)?)m)?(?:(\d+(?:\.\d+)?)s)?$/

/** Parses a Kubernetes quantity (`500m`, `1.5`, `256Mi`, `1e3`). Returns undefined if it is invalid. */
export function parseQuantity(text: string): number | undefined {
  const [, number = '', unit = ''] = QUANTITY.exec(text.trim()) ?? []
  const factor = Object.hasOwn(UNITS, unit) ? UNITS[unit] : undefined
  return number === '' || factor === undefined ? undefined : Number(number) * factor
}

/** Parses a Go duration such as `1m30s` into seconds. Returns undefined if it is invalid. */
export function parseDurationSecs(text: string): number | undefined {
  const match = DURATION.exec(text.trim())
  if (match === null || text.trim() === '') return undefined
  const [, hours = '0', minutes = '0', seconds = '0'] = match
  return Number(hours) * 3_600 + Number(minutes) * 60 + Number(seconds)
}
