/**
 * Removes a prefix (`#`) or a suffix (`%`), or replaces text (`/`). A doubled operator takes as much as it can.
 * As in BuildKit, only `*` and `?` have a meaning in a pattern.
 *
 * @param spend is told the size of each piece of work before it is done
 */
export function applyPattern(value: string, operator: string, written: string, spend: (chars: number) => void): string {
  if (operator.startsWith('/')) return replace(value, operator === '//', written, spend)
  const isPrefix = operator.startsWith('#')
  const turn = (text: string): string => (isPrefix ? text : text.split('').reverse().join(''))
  const removed = findEnds(turn(value), 0, turn(written), spend).at(operator.length === 1 ? 0 : -1) ?? 0
  return isPrefix ? value.slice(removed) : value.slice(0, value.length - removed)
}

function replace(value: string, replacesAll: boolean, written: string, spend: (chars: number) => void): string {
  const [pattern = ''] = written.split('/', 1)
  const replacement = written.slice(pattern.length + 1)
  let result = ''
  for (let at = 0; at < value.length;) {
    const end = findEnds(value, at, pattern, spend).at(-1) ?? at
    if (end === at) result += value[at++]
    else if (!replacesAll) return result + replacement + value.slice(end)
    else {
      spend(replacement.length)
      result += replacement
      at = end
    }
  }
  return result
}

/** Returns each position, in rising order, at which a match that begins at `start` can end. */
function findEnds(value: string, start: number, pattern: string, spend: (chars: number) => void): readonly number[] {
  let ends = [start]
  for (let next = 0; next < pattern.length; next++) {
    const char = pattern[next]
    const [first] = ends
    if (first === undefined) break
    spend(char === '*' ? value.length + 1 - first : ends.length)
    ends =
      char === '*'
        ? Array.from({ length: value.length + 1 - first }, (_, at) => first + at)
        : ends.filter(at => at < value.length && (char === '?' || value[at] === char)).map(at => at + 1)
  }
  return ends
}
