/** The badly behaved user. Everything that he does is bounded in size, and ends by itself. */
import { repeat, type User, withNode } from './user.ts'

/** Answers health checks, and no scheduled call. */
const SERVE =
  'require("http").createServer((q, r) => q.method === "GET" && r.end()).listen(process.env.PORT, process.env.HOST)'
const SPIN = 'while :; do :; done'
const BUILDS_AT_ONCE = 6

const HANGING_CALLS = Array.from({ length: 10 }, (_, n) => ({ cron: '* * * * *', call: `/hang${n}` }))

function describeServices(seconds: number): Record<string, object> {
  const beside = (script: string): string => `timeout ${seconds} bash -c '${script}' & ${withNode(SERVE)}`
  const flood =
    'const text = ("x".repeat(99) + "\\n").repeat(5000); const timer = setInterval(() => process.stdout.write(text), 50)'
  return {
    crash: { cmd: 'head -c 20M /dev/zero > "$HOME/model"; exit 1', 'restart-backoff-factor': 1 },
    fill: {
      cmd: beside('while :; do head -c 64M /dev/zero > "$WAITER_DATA/file"; sleep 1; done'),
      'data-directory': true,
    },
    flood: { cmd: withNode(`${flood}; setTimeout(() => clearInterval(timer), ${seconds * 1_000}); ${SERVE}`) },
    fork: { cmd: beside('while :; do for n in {1..100}; do sleep 0.5 & done; wait; done') },
    spin: { cmd: beside(`${SPIN} & ${SPIN}`), schedule: HANGING_CALLS },
  }
}

export interface Mischief {
  /** How many services of each kind he has. */
  readonly copies: number
  /** The kinds of services, and `build`. Undefined means all. */
  readonly only: readonly string[] | undefined
  readonly secondsMax: number
}

/** Starts his services, and builds until the signal aborts. */
export async function misbehave(bob: User, { copies, only, secondsMax }: Mischief, signal: AbortSignal): Promise<void> {
  const isChosen = (kind: string): boolean => only?.includes(kind) ?? true
  for (const [kind, keys] of Object.entries(describeServices(secondsMax)))
    for (let copy = 0; copy < copies && isChosen(kind); copy++)
      await bob.write(`${kind}${copy}`, { ...keys, name: `${kind}${copy}`, 'always-on': true })
  if (!isChosen('build')) return
  const build = await bob.prepareBuilds('endless', `timeout ${secondsMax} bash -c '${SPIN}'`)
  // His builds outlast the run, and their connections break when Waiter stops.
  for (let count = 0; count < BUILDS_AT_ONCE; count++) void repeat(signal, 500, () => build().catch(() => false))
}
