import { TOKEN_KEYS } from '../keys/key-table.ts'
import type { GrantKind } from '../keys/pods/shapes.ts'
import { worksOn } from '../platforms/capabilities.ts'

/** The keys that the spec of an object may have, sorted. */
export const OBJECT_SPEC_KEYS: readonly string[] = TOKEN_KEYS.filter(
  key => !key.isNotForObjects && !key.hasNoEffect && worksOn(key.name, 'kubernetes'),
).map(key => key.name)

/** The size of an object whose spec has none. */
export const OBJECT_SIZE_DEFAULTS = { cpus: 0.1, mem: 256 } as const

/** The grants that an object has in its own namespace. All other grants need an administrator's rule. */
export const OBJECT_GRANTS: readonly GrantKind[] = [
  'annotations',
  'config-maps',
  'labels',
  'secrets',
  'service-accounts',
  'volume-claims',
]
