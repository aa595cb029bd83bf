import {
  bindToDirectories,
  identifyDirectory,
  releaseStepOf,
  type StepRecord,
  viewFromDirectory,
} from '@waiter/applications'
import type { Millis } from '@waiter/base'
import {
  type DataRecord,
  dataClaimOf,
  dataKeyOf,
  type PrivateIdentity,
  parseDataRecord,
  STORE_PREFIXES,
  type TokenRecord,
} from '@waiter/services'
import type { StoreMirror } from '@waiter/store/port'
import type { ManagedService } from '../services/managed-service.ts'
import type { LeaderState } from '../state/leader-state.ts'

const PREFIX = STORE_PREFIXES.dataDirectories

interface StepDirectoriesOptions {
  servicesOf(token: string): Iterable<ManagedService>
  onChange(token: string): void
}

/** Follows the data directories, because the success of a release step counts only for one of them. */
export class StepDirectories {
  readonly mirror: StoreMirror<DataRecord>
  readonly #state: LeaderState

  constructor(state: LeaderState, options: StepDirectoriesOptions) {
    this.#state = state
    const onChange = (_name: string, before: DataRecord | undefined, after: DataRecord | undefined): void => {
      const { token, owner } = (after ?? before)!
      const former = identifyDirectory(before)
      if (former === identifyDirectory(after)) return
      if (former !== undefined) for (const service of options.servicesOf(token)) this.evict(service, owner)
      options.onChange(token)
    }
    this.mirror = state.openMirror({ prefix: PREFIX, parse: parseDataRecord, onChange })
  }

  /** See `viewFromDirectory`. */
  view(record: StepRecord | undefined, { definition }: ManagedService): StepRecord | undefined {
    const claim = record && dataClaimOf(definition)
    return claim === undefined ? record : viewFromDirectory(record, definition.core, this.#find(claim))
  }

  /** Returns true if the service's data directory exists, which ties its instances and tasks to one host. */
  has({ definition }: ManagedService): boolean {
    const claim = dataClaimOf(definition)
    return claim !== undefined && this.#find(claim) !== undefined
  }

  /** See `bindToDirectories`. The token is read only if a run had no directory, and one exists now. */
  bind(
    record: StepRecord | undefined,
    token: string,
    findLatest: () => TokenRecord | undefined,
  ): StepRecord | undefined {
    const findDirectory = (owner: string) => this.#find({ token, owner })
    const needsToken = record?.runs.some(run => run.directory === null && findDirectory(run.owner) !== undefined)
    return bindToDirectories(record, (needsToken && findLatest()) || {}, findDirectory)
  }

  #find(identity: PrivateIdentity): Millis | undefined {
    return identifyDirectory(this.mirror.find(dataKeyOf(identity).slice(PREFIX.length)))
  }

  /**
   * A scheduler would start the instances that it was asked for on the next directory, before the step has run there.
   *
   * @returns false if the service is left alone
   */
  evict(service: ManagedService, owner: string): boolean {
    const { definition, deletion } = service
    if (dataClaimOf(definition)?.owner !== owner || releaseStepOf(definition.core) === undefined) return false
    if (deletion?.isStarted) return false
    const drainUntilMs = this.#state.clock.nowMs()
    service.beginDeletion({ reason: 'Its data directory was removed.', drainUntilMs, isRevocable: false })
    this.#state.touch(service)
    return true
  }
}
