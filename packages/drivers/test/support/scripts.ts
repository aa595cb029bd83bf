import type { Script } from '@waiter/testkit/memory-scheduler'
import type { Behaviour } from '@waiter/testkit/scheduler-contract'

/** The in-memory script for each behaviour of the contract. */
export const SCRIPTS: Readonly<Record<Behaviour, Script>> = {
  healthy: { answer: () => 200 },
  fails: { exitCode: 3 },
  silent: {},
  stubborn: { answer: () => 200, ignoresSigterm: true },
  hiccups: { answer: check => (check === 2 ? 503 : 200) },
  sickens: { answer: check => (check === 1 ? 200 : 503) },
  pageless: { answer: () => 404 },
}
