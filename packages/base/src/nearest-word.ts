/** A word counts as a misspelling if at most this many letters, and at most a third of them, are wrong. */
const MISSPELT_LETTERS_MAX = 2
/** Longer words are not compared, because all known words are much shorter. */
const WORD_CHARS_MAX = 64
const TIME_UNIT = /-(?:ms|secs|mins)$/

/**
 * Returns the known word that is closest to a misspelled one, ignoring case and separators, or undefined if none is
 * close. A key that lacks only its unit of time, such as `keep-warm`, is close too.
 *
 * @example nearestWord('cpu', ['cmd', 'cpus']) // 'cpus'
 */
export function nearestWord(word: string, known: Iterable<string>): string | undefined {
  if (word.length > WORD_CHARS_MAX) return undefined
  const plain = normalise(word)
  let nearest: string | undefined
  let distanceMin = MISSPELT_LETTERS_MAX + 1
  for (const candidate of known) {
    const lacksUnit = TIME_UNIT.test(candidate) && plain === normalise(candidate.replace(TIME_UNIT, ''))
    // `keep-w` is the beginning of `keep-warm-secs` rather than a misspelt `keep`.
    const isCut = /-./.test(word) && candidate.startsWith(word)
    const distance = Math.min(lacksUnit ? 0.25 : isCut ? 0.5 : Infinity, editDistance(plain, normalise(candidate)))
    if (distance < distanceMin && distance * 3 <= candidate.length) {
      nearest = candidate
      distanceMin = distance
    }
  }
  return nearest
}

function normalise(word: string): string {
  return word.replaceAll(/[-_ .?]/g, '').toLowerCase()
}

/** Returns the Levenshtein distance: the number of insertions, deletions and substitutions between two words. */
function editDistance(from: string, to: string): number {
  let row = Array.from({ length: to.length + 1 }, (_, index) => index)
  for (let i = 1; i <= from.length; i++) {
    const next = [i]
    for (let j = 1; j <= to.length; j++) {
      const change = row[j - 1]! + (from[i - 1] === to[j - 1] ? 0 : 1)
      next.push(Math.min(change, row[j]! + 1, next[j - 1]! + 1))
    }
    row = next
  }
  return row[to.length]!
}
