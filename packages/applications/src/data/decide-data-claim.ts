import {
  DATA_DIRECTORIES_PER_OWNER_MAX,
  DATA_PROBLEMS,
  type DataClaim,
  type DataProblem,
  type DataRecord,
  findDataProblem,
  readVolumePlace,
  type TokenRecord,
} from '@waiter/services'
import { hasAskedForData } from './former-directories.ts'

/** Returns true if this version of a token uses the data directory of that owner. */
export function usesDataOf(token: TokenRecord | undefined, owner: string): boolean {
  return isLiveTokenOf(token, owner) && token?.['data-directory'] === true
}

function isLiveTokenOf(token: TokenRecord | undefined, owner: string): boolean {
  return token !== undefined && token.deleted !== true && token.owner === owner
}

export interface DataClaimInput {
  readonly claim: DataClaim
  readonly record: DataRecord | undefined
  /** The token's current version. */
  readonly token: TokenRecord | undefined
  /** Counts the owner's directories. It is called only for a new one. */
  readonly countDirectories: () => number
  /** Chooses the host of a directory that does not exist yet. It gets the host that was chosen before, if any. */
  readonly chooseHost: (planned: string | undefined) => string
}

export type DataClaimDecision =
  | { readonly kind: 'granted' }
  | { readonly kind: 'refused'; readonly problem: DataProblem }
  /** The claim is granted once a new record for this host is stored. */
  | { readonly kind: 'plan'; readonly host: string }

/** Decides whether a service may start an instance with its token's directory, and where a new directory goes. */
export function decideDataClaim(input: DataClaimInput): DataClaimDecision {
  const { claim, record, token } = input
  // An old version can outlive its token or owner. It must not bring the former owner's data back into service.
  if (!isLiveTokenOf(token, claim.owner)) return refused(DATA_PROBLEMS.notWanted(claim))
  if (record !== undefined && record.state !== 'planned') {
    const problem = findDataProblem(record, claim)
    return problem === undefined ? { kind: 'granted' } : refused(problem)
  }
  // An old version must not create a directory that the user has just removed.
  if (!usesDataOf(token, claim.owner)) return refused(DATA_PROBLEMS.notWanted(claim))
  if (record === undefined && input.countDirectories() >= DATA_DIRECTORIES_PER_OWNER_MAX)
    return refused(DATA_PROBLEMS.tooMany(claim))
  const host = input.chooseHost(record?.host)
  return host === record?.host && claim.user === record.user ? { kind: 'granted' } : { kind: 'plan', host }
}

/** Updates the record of a granted claim. Once the owner has asked for a directory, it never counts as automatic again. */
export function noteGrant(record: DataRecord, token: TokenRecord | undefined): DataRecord {
  const mayBeAutomatic =
    record.state === 'planned' ? readVolumePlace(record.host) === undefined : record.automatic !== undefined
  const isAutomatic = mayBeAutomatic && !hasAskedForData(token)
  // An old version may still use the directory of a token that keeps nothing now.
  const use = token?.keep?.length ? { keep: token.keep, isSingle: token['single-instance'] === true } : record.automatic
  const automatic = isAutomatic ? (use ?? { keep: [], isSingle: false }) : undefined
  return { ...record, automatic, isSwapped: undefined }
}

function refused(problem: DataProblem): DataClaimDecision {
  return { kind: 'refused', problem }
}
