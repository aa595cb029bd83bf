const DURATION = /^(?:(\d+(?:\.\d+)?)h)?(?:(\d+(?:\.\d+)?)m)?(?:(\d+(?:\.\d+)?)s)?$/

/** Parses a Go duration such as `1m30s` into seconds. Returns undefined if it is invalid. */
export function parseDurationSecs(text: string): number | undefined {
  const match = DURATION.exec(text.trim())
  if (match === null || text.trim() === '') return undefined
  const [, hours = '0', minutes = '0', seconds = '0'] = match
  return Number(hours) * 3_600 + Number(minutes) * 60 + Number(seconds)
}
