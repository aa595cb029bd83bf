import type { ServiceView } from '@waiter/protocol'
import { compilePattern, findParameter, type Pattern, pinnedVersionOf, type ServiceDescription } from '@waiter/services'
import { badRequest } from '../contract/query.ts'

/** Query parameters that have their own meaning and are not filters. */
const NOT_FILTERS: ReadonlySet<string> = new Set([
  'effective-parameters',
  // Clients of the original Waiter send `force`, which is ignored.
  'force',
  'include',
  'star-mode',
  'streaming-timeout',
  'watch',
])

interface Filter {
  readonly name: string
  readonly wanted: readonly Wanted[]
}

interface Wanted {
  readonly text: string
  readonly isAnything: boolean
  readonly pattern: Pattern | undefined
}

/** The filters of a service query: tokens, versions, and parameters by value or pattern (dotted for nested ones). */
export interface AppFilters {
  /** True if the query filters by user. The listing then includes other users' services, not only the requester's. */
  readonly namesUser: boolean
  /** Returns true if the service passes all filters. `description` contains only what the requester may see. */
  selects(service: Pick<ServiceView, 'definition'>, description: ServiceDescription, sources: Sources): boolean
}

type Sources = readonly { readonly token: string; readonly version: string }[]

/** @throws WaiterError WTR_BAD_REQUEST for an unknown parameter name or an unknown `star-mode` */
export function parseAppFilters(query: ReadonlyMap<string, readonly string[]>): AppFilters {
  const starMode = query.get('star-mode')?.at(-1) ?? 'all'
  if (starMode !== 'all' && starMode !== 'literal') throw badRequest('star-mode must be all or literal')
  const filters = [...query]
    .filter(([name]) => !NOT_FILTERS.has(name))
    .map(([name, values]): Filter => {
      const [parameter = ''] = name.split('.', 1)
      if (!OWN_FILTERS.has(name) && findParameter(parameter) === undefined)
        throw badRequest(`Unsupported query parameter: ${name} is neither a service parameter nor token, token-version`)
      return { name, wanted: values.map(text => toWanted(text, starMode === 'all')) }
    })
  return {
    namesUser: query.has('run-as-user'),
    selects: (service, description, sources) =>
      filters.every(({ name, wanted }) => {
        const texts = textsOf(name, service, description, sources)
        return wanted.some(one => texts.some(text => isMatch(one, text)))
      }),
  }
}

const OWN_FILTERS: ReadonlySet<string> = new Set(['service-id', 'token', 'token-version'])

function toWanted(text: string, isStarAnything: boolean): Wanted {
  if (text === '*') return { text, isAnything: isStarAnything, pattern: undefined }
  const pattern = compilePattern(text)
  return { text, isAnything: false, pattern: pattern.ok ? pattern.value : undefined }
}

function isMatch(wanted: Wanted, text: string): boolean {
  if (wanted.isAnything) return text !== ''
  return wanted.text === text || (wanted.pattern?.matches(text) ?? false)
}

function textsOf(
  name: string,
  { definition }: Pick<ServiceView, 'definition'>,
  description: ServiceDescription,
  sources: Sources,
): readonly string[] {
  switch (name) {
    case 'service-id':
      return [definition.id]
    case 'token':
      return sources.map(source => source.token).concat(pinnedVersionOf(definition.core)?.token ?? [])
    case 'token-version':
      return sources.map(source => source.version)
    default:
      return readPath(description, name)
  }
}

/** Returns the value at a dotted path as text, or an empty list if it is missing. Variable names may contain dots. */
function readPath(value: unknown, path: string): readonly string[] {
  if (typeof value !== 'object' || value === null) return []
  const fields = value as Record<string, unknown>
  if (!Object.hasOwn(fields, path)) {
    const [key = ''] = path.split('.', 1)
    return Object.hasOwn(fields, key) ? readPath(fields[key], path.slice(key.length + 1)) : []
  }
  const found = fields[path]
  if (found === undefined || found === null) return []
  return [typeof found === 'object' ? JSON.stringify(found) : String(found)]
}
