import type { Tenant } from '@waiter/applications'
import type { ServiceDefinition } from '@waiter/services'
import type { UserIdentity } from '../../../process/accounts.ts'

/** A start or a stop of a process with `keep`. */
export interface Keeping {
  readonly definition: ServiceDefinition
  readonly tenant: Tenant
  readonly identity: UserIdentity | null
  readonly paths: readonly string[]
  readonly dataDirectory: string
  /** The release directory of the process that starts. */
  readonly release: string | undefined
  /** True if no other version of the token has an instance. */
  readonly isAlone: boolean
  readonly hasEnded?: boolean
}
