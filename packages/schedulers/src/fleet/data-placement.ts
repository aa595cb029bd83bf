import { BoundedMap, type Logger, type ServiceId } from '@waiter/base'
import {
  DATA_PROBLEMS,
  type DataClaim,
  type DataProblem,
  type DataRecord,
  dataClaimOf,
  type PrivateIdentity,
  type ServiceDefinition,
} from '@waiter/services'
import { obstacleOfProblem } from '../errors.ts'
import type { Fence, ServiceRecord } from '../scheduler.ts'
import type { HostFollower } from './host-follower.ts'

/** The limit on the refusals that are kept for status texts. */
const REFUSALS_MAX = 10_000

/** The stored records of the tokens' data directories. The source knows all that were written in earlier terms. */
export interface DataRecordSource {
  /** The term of this leader. A new leader may have to stop a service before it has given any order. */
  readonly fence: Fence
  /** Reads a record from memory. */
  find(claim: DataClaim): DataRecord | undefined
  /**
   * Checks a claim against the store, and stores a record if the directory is new (see `decideDataClaim`).
   *
   * @returns the reason if no instance may start
   */
  claim(claim: DataClaim, chooseHost: (planned: string | undefined) => string): Promise<DataProblem | undefined>
  /** @returns a function that unsubscribes */
  onChange(listener: () => void): () => void
}

/** What a driver needs in addition if it keeps data directories in the volumes of its platform. */
export interface VolumeRecords extends DataRecordSource {
  /** Returns the records in memory, which may be behind the store. */
  all(): readonly DataRecord[]
  read(identity: PrivateIdentity): Promise<DataRecord | undefined>
  /** Replaces or deletes a record by compare-and-set. @returns the stored result */
  update(
    identity: PrivateIdentity,
    change: (record: DataRecord | undefined) => DataRecord | undefined,
  ): Promise<DataRecord | undefined>
}

/** Keeps every service that has a data directory on the host of that directory. Other services are not affected. */
export class DataPlacement {
  readonly #records: DataRecordSource | undefined
  readonly #followers: ReadonlyMap<string, HostFollower>
  readonly #log: Logger
  /** The result of each service's last claim, if it was refused. */
  readonly #refusals = new BoundedMap<ServiceId, DataProblem>(REFUSALS_MAX)

  constructor(records: DataRecordSource | undefined, followers: ReadonlyMap<string, HostFollower>, log: Logger) {
    this.#records = records
    this.#followers = followers
    this.#log = log
  }

  /** Returns the id of the only host that may run the service: null if none may, and undefined if any may. */
  hostOf(definition: ServiceDefinition): string | null | undefined {
    if (!hasData(definition)) return undefined
    const record = this.#find(definition)
    return record === undefined || record.state === 'removing' || record.isSwapped ? null : record.host
  }

  /** Returns true if a host has a service whose directory is elsewhere, or has been removed or swapped. */
  isMisplaced({ host }: HostFollower, definition: ServiceDefinition): boolean {
    return hasData(definition) && this.hostOf(definition) !== host.hostId
  }

  /** Returns true if instances can be requested now. Before a directory's first use, this stores its host. */
  async admit(definition: ServiceDefinition, chooseHost: (planned: string | undefined) => string): Promise<boolean> {
    const claim = dataClaimOf(definition)
    if (claim === undefined || this.#records === undefined) return false
    const record = this.#find(definition)
    if (record?.state === 'created' && !this.#isReachable(record.host)) return false
    const problem = await this.#records.claim(claim, chooseHost)
    if (problem === undefined) {
      this.#refusals.delete(definition.id)
      return this.#isReachable(this.hostOf(definition))
    }
    if (problem.message !== this.#refusals.get(definition.id)?.message)
      this.#log.warn({ serviceId: definition.id, reason: problem.message }, 'a service cannot get its data directory')
    this.#refusals.setNewest(definition.id, problem)
    return false
  }

  /**
   * Explains why a service cannot start. Requests wait through a short outage of the host, and fail at once after it
   * has been declared dead.
   *
   * @param isPostponed whether the service has requested instances that no host was asked for
   */
  explain(definition: ServiceDefinition, isPostponed: boolean): Pick<ServiceRecord, 'startTrouble' | 'startError'> {
    const record = this.#find(definition)
    if (record?.state === 'removing') return troubleOf(DATA_PROBLEMS.removing(record))
    if (record?.state === 'created') {
      const contact = this.#followers.get(record.host)?.contact
      if (contact === undefined) return errorOf(DATA_PROBLEMS.hostLeft(record))
      if (contact === 'given-up') return errorOf(DATA_PROBLEMS.hostUnreachable(record))
      if (contact === 'lost') return troubleOf(DATA_PROBLEMS.hostUnreachable(record))
    }
    const refusal = isPostponed ? this.#refusals.get(definition.id) : undefined
    if (refusal === undefined) return {}
    return refusal.isPassing ? troubleOf(refusal) : errorOf(refusal)
  }

  #find(definition: ServiceDefinition): DataRecord | undefined {
    const claim = dataClaimOf(definition)
    return claim && this.#records?.find(claim)
  }

  #isReachable(host: string | null | undefined): boolean {
    return this.#followers.get(host ?? '')?.isReachable === true
  }
}

export function hasData({ core }: ServiceDefinition): boolean {
  return core['data-directory'] === true
}

function troubleOf(problem: DataProblem): Pick<ServiceRecord, 'startTrouble'> {
  return { startTrouble: obstacleOfProblem(problem) }
}

function errorOf(problem: DataProblem): Pick<ServiceRecord, 'startTrouble' | 'startError'> {
  const { code, message, advice } = problem
  return { ...troubleOf(problem), startError: { code, message, advice } }
}
