import type { StepRecord } from '@waiter/applications'
import type { OutcomeRow } from '@waiter/protocol'
import type { CallInstance, Scheduler } from '@waiter/schedulers'
import { STORE_PREFIXES, type TaskState } from '@waiter/services'
import type { KeyValueStore } from '@waiter/store'
import { DEPLOYMENT_MUTANTS } from './deployment-mutants.ts'
import type { Feature, Keys } from './mix.ts'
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
  /** The only features of a run with this bug, and how many instances fit if `capacity` is one of them. */
  readonly features?: readonly Feature[]
  readonly room?: number
  /** The only faults and actions of a run with this bug. A bug needs them if few seeds would show it otherwise. */
  readonly faults?: readonly TokenFaultKind[]
  readonly actions?: readonly Action[]
  /** Changes what leaders read from the store and write to it. */
  readonly leaderStore?: (store: KeyValueStore) => KeyValueStore
  /** Changes what routers read from the store and write to it. */
  readonly routerStore?: (store: KeyValueStore) => KeyValueStore
  /** These keys replace the operator's on their way to the store. */
  readonly storedKeys?: Keys
  /** These calls replace those of a leader's connection to a host. */
  readonly hostCalls?: Partial<Scheduler>
  /** Replaces the port through which leaders send busy checks. */
  readonly callInstance?: CallInstance
  /** Changes what routers report about the requests at each instance. */
  readonly outcomes?: (row: OutcomeRow) => OutcomeRow
  /** Changes what leaders learn about tasks. */
  readonly taskState?: (state: TaskState) => TaskState
  /** Routers do not report the scheduled calls that run. */
  readonly hidesCalls?: boolean
  /** Hosts report the end of an instance as soon as they have signalled it. */
  readonly confirmsEndAtSignal?: boolean
}

export const TOKEN_MUTANTS: readonly TokenMutant[] = [
  ...DEPLOYMENT_MUTANTS,
  {
    name: 'no-rollout-record',
    shownBy: 'good version',
    token: 'plain',
    faults: [],
    actions: ['deploy', 'many broken'],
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
    name: 'wakes-unseen',
    shownBy: 'held',
    token: 'plain',
    faults: [],
    actions: ['good'],
    story: 'The leader reads wakes as an empty list.',
    leaderStore: store => withWatchChanged(store, STORE_PREFIXES.tokens, token => ({ ...token, wakes: [] })),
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
  {
    name: 'session-header-unseen',
    shownBy: 'session',
    token: 'always',
    features: ['sessions'],
    faults: [],
    actions: ['retry'],
    story: 'Routers look for the session in another header.',
    storedKeys: { affinity: 'header:x-other', 'min-instances': 2 },
  },
  {
    name: 'busy-unheard',
    shownBy: 'busy',
    token: 'plain',
    features: ['busy-check'],
    faults: [],
    story: 'Busy checks go to a port on which nothing listens.',
    callInstance: async () => ({ kind: 'refused' }),
  },
  {
    name: 'keep-warm-cut-short',
    shownBy: 'keep-warm',
    token: 'plain',
    features: ['keep-warm'],
    faults: [],
    actions: ['deploy'],
    story: 'The token is stored with keep-warm-secs: 1.',
    storedKeys: { 'keep-warm-secs': 1 },
  },
  {
    name: 'standby-never-ordered',
    shownBy: 'standby',
    token: 'plain',
    features: ['standby'],
    faults: [],
    actions: ['deploy'],
    story: 'The order for standby does not reach the host.',
    hostCalls: { setStandby: async () => false },
  },
  {
    name: 'room-freed-early',
    shownBy: 'capacity',
    token: 'plain',
    features: ['capacity'],
    room: 1,
    faults: [],
    actions: ['good'],
    story: 'Instances that are stopping do not count towards the capacity.',
    confirmsEndAtSignal: true,
  },
  {
    name: 'window-unseen',
    shownBy: 'window',
    token: 'plain',
    features: ['window'],
    faults: [],
    actions: ['good'],
    story: 'The leader reads tokens without their schedule.',
    leaderStore: store => withWatchChanged(store, STORE_PREFIXES.tokens, token => ({ ...token, schedule: undefined })),
  },
  {
    name: 'call-not-recorded',
    shownBy: 'call once',
    token: 'plain',
    features: ['call'],
    faults: [],
    actions: ['good'],
    story: 'A router does not store that it has begun a scheduled call.',
    routerStore: store => withoutWrites(store, STORE_PREFIXES.schedules),
  },
  {
    name: 'call-unreported',
    shownBy: 'job serves',
    token: 'plain',
    faults: [],
    actions: ['deploy'],
    story: 'Routers report a scheduled call like any other request.',
    hidesCalls: true,
  },
  {
    name: 'monitor-wakes',
    shownBy: 'no-wake',
    token: 'plain',
    features: ['no-wake'],
    faults: [],
    actions: ['good'],
    story: "The rule of no-wake does not match the monitor's requests.",
    storedKeys: { 'no-wake': [{ path: '/other' }] },
  },
  {
    name: 'secrets-unseen',
    shownBy: 'change ends',
    token: 'always',
    features: ['secrets'],
    faults: [],
    actions: ['secret'],
    story: "The leader takes a token's secrets for those of an earlier token with the same name.",
    leaderStore: store => withWatchChanged(store, STORE_PREFIXES.secrets, record => ({ ...record, id: 'earlier' })),
  },
  {
    name: 'service-record-stays',
    shownBy: 'nothing left',
    token: 'plain',
    features: ['releases'],
    faults: [],
    actions: ['good'],
    story: 'The leader does not remove the records of services, so their releases are never collected.',
    leaderStore: store => withoutWrites(store, STORE_PREFIXES.services, value => value === undefined),
  },
  {
    name: 'step-forgotten',
    shownBy: 'step once',
    token: 'plain',
    features: ['steps'],
    faults: ['leader-crash'],
    actions: ['good', 'rollback'],
    story: 'A new leader does not know which release steps have succeeded.',
    leaderStore: withoutSucceededSteps,
  },
  {
    name: 'step-end-guessed',
    shownBy: 'step alone',
    token: 'plain',
    features: ['steps'],
    faults: [],
    actions: ['good', 'deploy'],
    story: 'The leader takes a release step that is still running for one that has gone.',
    taskState: state => (state.kind === 'running' ? { kind: 'lost' } : state),
  },
  {
    name: 'failed-step-passes',
    shownBy: 'step first',
    token: 'plain',
    features: ['steps'],
    faults: [],
    actions: ['broken', 'deploy'],
    story: 'The leader stores a failed release step as one that has succeeded.',
    leaderStore: store => ({
      ...store,
      compareAndSet: (key, expected, value) =>
        store.compareAndSet(key, expected, value?.replace('"state":"failed"', '"state":"succeeded"')),
    }),
  },
  {
    name: 'failures-unreported',
    shownBy: 'sick goes',
    token: 'plain',
    faults: [],
    actions: ['good'],
    story: 'Routers report every response as a good answer, whatever its status.',
    outcomes: row => ({ ...row, answered: row.answered + row.failed, failed: 0 }),
  },
  {
    name: 'routes-not-compared',
    shownBy: 'healthy stays',
    token: 'plain',
    faults: [],
    actions: ['good'],
    story: "A sibling's answer to any route counts against an instance on which one route hangs.",
    storedKeys: { 'concurrency-level': 5, 'load-balancing': 'oldest' },
    outcomes: row => ({ ...row, isOvertaken: row.hanging > 0 }),
  },
]

/** Acknowledges the writes below a prefix without storing them: all, or those that `isLost` picks. */
function withoutWrites(store: KeyValueStore, prefix: string, isLost = (_value?: string) => true): KeyValueStore {
  return {
    ...store,
    compareAndSet: async (key, expected, value) =>
      key.startsWith(prefix) && isLost(value)
        ? { kind: 'written', version: expected + 1 }
        : await store.compareAndSet(key, expected, value),
  }
}

/** Removes the successful runs of release steps from the store when a leader begins to watch them. */
function withoutSucceededSteps(store: KeyValueStore): KeyValueStore {
  return {
    ...store,
    watch: async function* (prefix, signal) {
      if (prefix === STORE_PREFIXES.releaseSteps)
        for await (const { key, version, value } of store.list(prefix)) {
          const runs = (JSON.parse(value) as StepRecord).runs.filter(({ state }) => state !== 'succeeded')
          await store.compareAndSet(key, version, JSON.stringify({ runs }))
        }
      yield* store.watch(prefix, signal)
    },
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
