import { findParameter } from '../description/parameters.ts'
import type { GrantKind } from '../pods/shapes.ts'
import { editableKeys } from '../tokens/token-record.ts'

/** The keys of a token that the spec of an object cannot have. */
const EXCLUDED_KEYS: ReadonlySet<string> = new Set([
  // These could name another user, platform or namespace.
  'editor',
  'namespace',
  'owner',
  'profile',
  'run-as-user',
  'scheduler',
  // An object runs an image as pods.
  'cmd-type',
  'data-directory',
  'deploy-keys',
  'release',
  'single-instance',
  // An object's service is private: it is not shared, and requests cannot derive other services from it.
  'allowed-params',
  'service-mapping',
])

/** The keys that the spec of an object may have, sorted. */
export const OBJECT_SPEC_KEYS: readonly string[] = editableKeys().filter(
  key => !EXCLUDED_KEYS.has(key) && findParameter(key)?.hasNoEffect !== true,
)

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
