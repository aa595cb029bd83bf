// Turns a seed into what happens. Nothing here depends on which other seeds run.
import { createPrng, type Prng } from '@waiter/base'
import { PUBLIC } from './release-files.ts'

/** The number of consecutive seeds that share one cluster. */
const SEEDS_PER_GROUP = 20

const EVENTS = ['restart', 'crash', 'reboot', 'power loss', 'new host', 'full disk'] as const
export type HostEvent = (typeof EVENTS)[number] | 'nearly full disk'

/** The one place that is a file. Each write renames a new file over it. */
export const SETTINGS = 'settings.json'
/** The one place whose files are no data. A host with a full disk may drop them. */
export const THROW_AWAY = 'tmp'
const KEEPABLE = ['uploads', 'data', 'HOME', 'var/db', '.tmp', SETTINGS]
/** `var` contains another kept path, to which a rollback returns. */
const KEPT_LATER = [...KEEPABLE, 'var', 'var']
const PLACES = [...KEEPABLE, 'uploads', 'data', THROW_AWAY, 'var/up', 'WAITER_DATA', PUBLIC, PUBLIC]

const WEIGHTS = {
  write: 4,
  'task write': 2,
  'tar in': 2,
  'tar out': 1,
  'change a file of the release': 2,
  deploy: 3,
  'deploy under load': 2,
  'failing deploy': 1,
  rollback: 2,
  keep: 1,
  kill: 1,
  snapshot: 1,
  restore: 1,
  'restore during a migration': 1,
  follow: 2,
  recover: 1,
} as const
/** These end a round. The seeds of the first two groups go without them, so that CI stays quick. */
const EXTRAS = ['overlapping commands', 'first write', 'crash in a move'] as const
const TAGGING = ['tag', 'trial'] as const
const FIRST_GROUP_WITH_EXTRAS = 2
export type Action = keyof typeof WEIGHTS | (typeof EXTRAS | typeof TAGGING)[number] | 'use tags'
/** The commands that a deployment or a first write may meet. */
const RIVALS = ['deploy', 'deploy', 'rollback', 'update', 'kill'] as const
export type Rival = (typeof RIVALS)[number]
const ACTIONS = Object.entries(WEIGHTS).flatMap(([action, weight]) => Array<Action>(weight).fill(action as Action))
const ON_FULL_DISK: readonly Action[] = ['write', 'task write', 'tar in', 'deploy', 'rollback', 'keep', 'kill']

export interface Step {
  readonly action: Action
  readonly place: string
  /** Decides between two forms of an action, such as a task with or without `--beside`. */
  readonly coin: boolean
  readonly rival?: Rival
  /** From 0 to 1: how far a command or a move has come when the write or the crash happens. */
  readonly moment?: number
}

export interface Strike {
  readonly event: HostEvent
  /** The hosts that stop. A full disk and a restore strike all. */
  readonly hosts: readonly number[]
  /** The room that a nearly full disk has. */
  readonly spareBytes: number
}

export interface GroupPlan {
  readonly hasHiddenDirectory: boolean
  readonly hosts: 1 | 2
  readonly strikes: readonly Strike[]
}

export interface SeedPlan extends GroupPlan {
  readonly seed: number
  /** Whether `waiter deploy` creates the token. It then writes `auto-keep`, and with kept paths `fixed-directory`. */
  readonly isNew: boolean
  /** Whether the token has several instances, and only paths that Waiter chose. Its versions then overlap. */
  readonly isShared: boolean
  /** Whether the installation includes an upload in `public` and the deployment that keeps it. */
  readonly keepsPublicEarly: boolean
  /** Whether Waiter withdraws bad versions. Commands then watch each new one for some seconds. */
  readonly withdraws: boolean
  readonly keep: readonly string[]
  /** `line` is a Procfile's release line as a part of `cmd`. */
  readonly migration: 'key' | 'line' | 'none'
  /** The steps before each event of the host, and after the last one. */
  readonly rounds: readonly (readonly Step[])[]
  readonly onFullDisk: Step
  /** The event that strikes while a migration runs. */
  readonly interruption: HostEvent
  /** The events that strike while the host changes the release's files in a kept path. */
  readonly updateInterruptions: readonly HostEvent[]
  /** The events that strike while the host moves files into a newly kept path, each with its `moment`. */
  readonly moveInterruptions: Partial<Record<HostEvent, number>>
}

export const groupOf = (seed: number): number => Math.floor(seed / SEEDS_PER_GROUP)

export function planGroup(group: number): GroupPlan {
  const random = createPrng(~group)
  const left: HostEvent[] = [...EVENTS]
  const events = EVENTS.flatMap(() => left.splice(random.below(left.length), 1))
  if (group >= FIRST_GROUP_WITH_EXTRAS) events.splice(random.below(events.length), 0, 'nearly full disk')
  const hosts = group % 3 === 2 ? 2 : 1
  const strikes = events.map(event => ({
    event,
    hosts: hosts === 1 ? [0] : pick(random, [[0], [1], [0, 1]]),
    spareBytes: 2 ** (18 + random.below(6)),
  }))
  return { hasHiddenDirectory: group % 2 === 0, hosts, strikes }
}

export function planSeed(seed: number): SeedPlan {
  const random = createPrng(seed)
  const isNew = seed % 2 === 0
  const isShared = seed % 4 === 2
  const keep =
    isShared || random.below(4) === 0 ? [] : KEEPABLE.filter(path => path === 'uploads' || random.below(2) === 0)
  const hasExtras = groupOf(seed) >= FIRST_GROUP_WITH_EXTRAS
  const drawMoment = (): number => random.below(1000) / 1000
  const drawStep = (actions: readonly Action[]): Step => {
    const action = pick(random, actions)
    const place = pick(random, action === 'keep' ? KEPT_LATER : PLACES)
    // Each of several instances has a HOME of its own.
    const step = { action, place: isShared && place === 'HOME' ? 'uploads' : place, coin: random.below(2) === 0 }
    return hasExtras ? { ...step, rival: pick(random, RIVALS), moment: drawMoment() } : step
  }
  const hasTags = isNew && keep.length === 0
  const extras: readonly (readonly Action[])[] = !hasExtras
    ? []
    : hasTags
      ? [[...EXTRAS, ...TAGGING], ['use tags']]
      : [EXTRAS]
  const drawRound = (first: Action) => [[first], ACTIONS, ACTIONS, ...extras].map(drawStep)
  const group = planGroup(groupOf(seed))
  // The manual ends a restore with `waiter status`.
  const drawAfter = ({ event }: Strike) =>
    event === 'nearly full disk' ? [] : drawRound(event === 'new host' ? 'follow' : 'write')
  return {
    ...group,
    seed,
    isNew,
    isShared,
    withdraws: seed % 3 === 1,
    keep,
    migration: pick(random, isNew ? ['key', 'key', 'none'] : ['key', 'line', 'none']),
    rounds: [drawRound('write'), ...group.strikes.map(drawAfter)],
    onFullDisk: drawStep(ON_FULL_DISK),
    interruption: pick(random, EVENTS),
    updateInterruptions: [
      pick(random, ['crash', 'power loss']),
      pick(random, ['crash', 'power loss', 'restart', 'reboot']),
    ],
    keepsPublicEarly: isNew && random.below(4) > 0,
    moveInterruptions: hasExtras ? { [pick(random, ['crash', 'power loss'])]: drawMoment() } : {},
  }
}

function pick<const T>(random: Prng, choices: readonly T[]): T {
  return choices[random.below(choices.length)] as T
}
