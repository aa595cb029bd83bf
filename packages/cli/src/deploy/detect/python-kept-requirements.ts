// Existing tokens keep these requirements byte for byte, although they lack some conditions. Do not improve them.
import { isMap, type JsonObject, type JsonValue } from '../../documents/json-document.ts'
import { listOf } from './toml.ts'

/** Writes a dependency of Poetry or Pipenv as a requirement of pip. Of several alternatives, pip chooses. */
export function describeKeptEntry([name, entry]: readonly [string, JsonValue]): readonly string[] {
  const {
    version = '*',
    extras,
    markers,
    optional,
    sys_platform,
  } = isMap(entry) ? entry : ({ version: entry } as JsonObject)
  if (optional === true) return []
  const range = typeof version === 'string' && !version.includes('|') ? version.split(',').map(convertRange) : []
  const marker = markers ?? (sys_platform && `sys_platform ${sys_platform}`)
  const listed = listOf(extras).length === 0 ? '' : `[${listOf(extras).join(',')}]`
  return [`${name}${listed}${range.filter(Boolean).join(',')}${marker ? ` ; ${marker}` : ''}`]
}

/** Converts Poetry's `^1.2`, `~1.2` and `1.2`. */
function convertRange(text: string): string {
  const [, operator, version] = /^\s*([\^~]?)\s*(\d.*?)\s*$/.exec(text) ?? []
  if (version === undefined) return text.trim() === '*' ? '' : text.trim()
  if (operator === '') return `==${version}`
  const parts = version.split('.')
  const firstNonZero = parts.findIndex(part => part !== '0')
  const fixed = operator === '~' ? 2 : firstNonZero < 0 ? parts.length : firstNonZero + 1
  return `>=${version},==${parts
    .slice(0, fixed)
    .map(part => Number.parseInt(part, 10))
    .join('.')}.*`
}
