import { STORE_PREFIXES } from '@waiter/services'
import type { KeyValueStore } from '@waiter/store'
import type { Action } from './operator.ts'
import type { TokenFaultKind } from './token-faults.ts'

/** A bug that is planted at a boundary of the scenario `tokens`, to prove that a check detects it. */
export interface TokenMutant {
  readonly name: string
  readonly story: string
  /** The check that must detect it. Other failures do not count. */
  readonly shownBy: string
  /** The token of `TOKENS` that shows it. The search simulates only this one. */
  readonly token: string
  /** The only faults and actions of a run with this bug. A bug needs them if few seeds would show it otherwise. */
  readonly faults?: readonly TokenFaultKind[]
  readonly actions?: readonly Action[]
  /** Changes what leaders read from the store and write to it. */
  readonly leaderStore?: (store: KeyValueStore) => KeyValueStore
  /** Hosts report the end of an instance as soon as they have signalled it. */
  readonly confirmsEndAtSignal?: boolean
}

export const TOKEN_MUTANTS: readonly TokenMutant[] = [
  {
    name: 'no-rollout-record',
    shownBy: 'good version',
    token: 'plain',
    faults: [],
    actions: ['good', 'many broken'],
    story: 'The leader does not store rollout records, so only the history remembers the last good version.',
    leaderStore: store => withoutWrites(store, STORE_PREFIXES.rollouts),
  },
  {
    name: 'deletion-unseen',
    shownBy: 'deleted',
    token: 'always',
    faults: [],
    actions: ['broken', 'delete'],
    story: 'The leader takes a deleted token for a live one.',
    leaderStore: store => withWatchChanged(store, STORE_PREFIXES.tokens, token => ({ ...token, deleted: false })),
  },
  {
    name: 'stopping-not-counted',
    shownBy: 'max-instances',
    token: 'limited',
    story: 'Instances that are stopping do not count towards max-instances.',
    confirmsEndAtSignal: true,
  },
  {
    name: 'end-not-awaited',
    shownBy: 'single-instance',
    token: 'single',
    story: 'The next single instance starts while the previous one is stopping.',
    confirmsEndAtSignal: true,
  },
  {
    name: 'lock-never-stored',
    shownBy: 'answered',
    token: 'single',
    story: 'The leader waits for ever until a lock is stored.',
    leaderStore: store => ({
      ...store,
      compareAndSet: (key, ...rest) =>
        key.startsWith(STORE_PREFIXES.locks) ? new Promise(() => undefined) : store.compareAndSet(key, ...rest),
    }),
  },
  {
    name: 'holder-forgotten',
    shownBy: 'single-instance',
    token: 'single',
    faults: ['silent-host', 'leader-crash'],
    actions: ['good'],
    story: 'A new leader takes every stored lock for free, so it does not wait for a silent host.',
    leaderStore: store =>
      withWatchChanged(store, STORE_PREFIXES.locks, (record, isListing) =>
        isListing ? { ...record, holder: null, 'awaited-hosts': [] } : record,
      ),
  },
  {
    name: 'always-on-unseen',
    shownBy: 'always on',
    token: 'always',
    faults: ['reboot'],
    actions: ['retry'],
    story: 'The leader reads always-on as false.',
    leaderStore: store => withWatchChanged(store, STORE_PREFIXES.tokens, token => ({ ...token, 'always-on': false })),
  },
]

/** Acknowledges the writes below a prefix without storing them. */
function withoutWrites(store: KeyValueStore, prefix: string): KeyValueStore {
  return {
    ...store,
    compareAndSet: async (key, expected, value) =>
      key.startsWith(prefix)
        ? { kind: 'written', version: expected + 1 }
        : await store.compareAndSet(key, expected, value),
  }
}

/** Rewrites the values that a watch of one prefix delivers. `isListing` is true for those that existed before it. */
function withWatchChanged(
  store: KeyValueStore,
  changedPrefix: string,
  rewrite: (record: object, isListing: boolean) => object,
): KeyValueStore {
  return {
    ...store,
    watch: async function* (prefix, signal) {
      let isListing = true
      for await (const change of store.watch(prefix, signal)) {
        if (change.kind === 'synced') isListing = false
        if (change.kind !== 'put' || prefix !== changedPrefix) yield change
        else
          yield {
            ...change,
            entry: { ...change.entry, value: JSON.stringify(rewrite(JSON.parse(change.entry.value), isListing)) },
          }
      }
    },
  }
}
