import type { ServiceDefinition } from '@waiter/services'
import type { KeyValueStore } from '@waiter/store'

/** A bug that is planted at a boundary of the scenario `tokens`, to prove that a check detects it. */
export interface TokenMutant {
  readonly name: string
  readonly story: string
  /** The check that must detect it. Other failures do not count. */
  readonly shownBy: string
  /** Changes what leaders read from the store and write to it. */
  readonly leaderStore?: (store: KeyValueStore) => KeyValueStore
  /** Returns true if hosts report the end of this service's instances as soon as they have signalled them. */
  readonly confirmsEndAtSignal?: (definition: ServiceDefinition) => boolean
}

export const TOKEN_MUTANTS: readonly TokenMutant[] = []
