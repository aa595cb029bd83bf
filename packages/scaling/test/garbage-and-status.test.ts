import { DEFAULT_BROKEN_SERVICE, decideBroken, decideIdle, scaleSpecOf, statusLabel } from '@waiter/scaling'
import type { EffectiveDescription } from '@waiter/services'
import t from 'tap'
import type { DecideIdleInput } from '../src/decide-garbage.ts'
import { SPEC } from './simulate.ts'

for (const [label, hasDeploymentError, requested, scheduled, healthy] of [
  ['Failing', true, 1, 1, 1],
  ['Inactive', false, 0, 0, 0],
  ['Starting', false, 1, 0, 0],
  ['Starting', false, 0, 1, 0],
  ['Running', false, 1, 1, 1],
] as const) {
  t.test(
    `S1 ${label}: error ${hasDeploymentError}, requested ${requested}, scheduled ${scheduled}, healthy ${healthy}`,
    async t => {
      t.equal(statusLabel({ hasDeploymentError, requested, scheduled, healthy }), label)
    },
  )
}

const MINUTE = 60_000
function idle(usage: Partial<DecideIdleInput['usage']>, more: Partial<DecideIdleInput> = {}) {
  const full = { outstanding: 0, lastUsedMs: 0, ...usage }
  return decideIdle({ usage: full, idleTimeoutMins: 30, nowMs: 30 * MINUTE, ...more })
}
const FOR_EVER = { kind: 'keep', untilMs: Number.POSITIVE_INFINITY }

for (const [sentence, verdict, expected] of [
  ['G1 a service at work is kept', idle({ outstanding: 1 }), FOR_EVER],
  ['G2 after 30 unused minutes it goes', idle({}), { kind: 'collect', reason: 'No request for 30 minutes.' }],
  ['G2 the time begins with the last use', idle({ lastUsedMs: 5 * MINUTE }), { kind: 'keep', untilMs: 35 * MINUTE }],
  ['G3 time-out 0 means never', idle({}, { idleTimeoutMins: 0, nowMs: 1e15 }), FOR_EVER],
  [
    'G4 a stale service goes when its fallback time is over',
    idle({ lastUsedMs: 29 * MINUTE }, { stale: { sinceMs: MINUTE, keepMs: MINUTE, drainMs: 0 } }),
    { kind: 'collect' },
  ],
  [
    'G4 a stale service goes even if it would never',
    idle({}, { idleTimeoutMins: 0, stale: { sinceMs: 0, keepMs: 1, drainMs: 0 } }),
    { kind: 'collect' },
  ],
  [
    'G4 a stale service at work is kept for a while',
    idle({ outstanding: 1 }, { stale: { sinceMs: 0, keepMs: 5 * MINUTE, drainMs: 60 * MINUTE } }),
    { kind: 'keep', untilMs: 65 * MINUTE },
  ],
  [
    'G4 and not for longer',
    idle({ outstanding: 1 }, { stale: { sinceMs: 0, keepMs: 5 * MINUTE, drainMs: 25 * MINUTE } }),
    { kind: 'collect' },
  ],
  [
    'G4 the idle timeout applies to a stale service too',
    idle({}, { stale: { sinceMs: 20 * MINUTE, keepMs: 15 * MINUTE, drainMs: 0 } }),
    { kind: 'collect', reason: 'No request for 30 minutes.' },
  ],
  [
    'G5 a stale service is looked at again when its time is over',
    idle({ lastUsedMs: 20 * MINUTE }, { stale: { sinceMs: 20 * MINUTE, keepMs: 15 * MINUTE, drainMs: 0 } }),
    { kind: 'keep', untilMs: 35 * MINUTE },
  ],
] as const) {
  t.test(sentence, async t => {
    t.match(verdict, expected)
  })
}

t.test('G5 the timeout is exact to the millisecond', async t => {
  t.strictSame(idle({}, { nowMs: 30 * MINUTE - 1 }), { kind: 'keep', untilMs: 30 * MINUTE })
  t.equal(idle({}, { nowMs: 30 * MINUTE }).kind, 'collect')
})

t.test('G6 G7 a service that only fails is deleted after its grace period plus half an hour', async t => {
  const input = { healthy: 0, failedHosts: 1, unchangedSinceMs: 0, gracePeriodSecs: 30, config: DEFAULT_BROKEN_SERVICE }
  const giveUpMs = 30 * MINUTE + 30_000
  t.strictSame(decideBroken({ ...input, nowMs: giveUpMs - 1 }), { kind: 'keep', untilMs: giveUpMs })
  t.equal(decideBroken({ ...input, nowMs: giveUpMs }).kind, 'collect')
  t.strictSame(decideBroken({ ...input, healthy: 1, nowMs: 1e12 }), FOR_EVER)
  t.strictSame(decideBroken({ ...input, failedHosts: 0, nowMs: 1e12 }), FOR_EVER)
  t.strictSame(decideBroken({ ...input, config: { timeoutMins: 30, minHosts: 2 }, nowMs: 1e12 }), FOR_EVER)
})

t.test('W1 parameters are read from the description; a stale service keeps one instance', async t => {
  const description = {
    'min-instances': 4,
    'max-instances': 500,
    'concurrency-level': 1,
    'scale-factor': 1,
    'scale-up-factor': 0.1,
    'scale-down-factor': 0.001,
    'jitter-threshold': 0.5,
    'expired-instance-restart-rate': 0.1,
  } as EffectiveDescription
  const expected = { ...SPEC, price: undefined, wear: undefined, kpa: undefined }
  t.strictSame(scaleSpecOf(description, { isStale: false }), { ...expected, minInstances: 4 })
  t.strictSame(scaleSpecOf(description, { isStale: true }), expected)
})
