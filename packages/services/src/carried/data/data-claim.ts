import { type PrivateIdentity, privateIdentityOf } from '../../description/private-service.ts'
import type { ServiceDefinition } from '../../model/description.ts'
import { DATA_PROBLEMS, type DataProblem } from './data-problems.ts'
import type { DataRecord } from './data-record.ts'

/** A service's request for the directory of its token. */
export interface DataClaim extends PrivateIdentity {
  /** The service's `run-as-user`. */
  readonly user: string
}

/** Returns undefined if the service has no data directory. */
export function dataClaimOf({ core, effective }: ServiceDefinition): DataClaim | undefined {
  const identity = core['data-directory'] === true ? privateIdentityOf(core) : undefined
  return identity && { ...identity, user: effective['run-as-user'] }
}

/**
 * Returns the reason why a service may not use the recorded directory, if there is one. The user must match as well as
 * the owner, because an owner can hand a token with any command to somebody else.
 */
export function findDataProblem(record: DataRecord, { user }: Pick<DataClaim, 'user'>): DataProblem | undefined {
  if (record.state === 'removing')
    return record.refusal
      ? DATA_PROBLEMS.removalRefused(record, record.refusal.message)
      : DATA_PROBLEMS.removing(record)
  return record.user === user ? undefined : DATA_PROBLEMS.otherUser(record, user)
}
