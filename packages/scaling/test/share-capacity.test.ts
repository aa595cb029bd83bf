import { createPrng } from '@waiter/base'
import type { Claim } from '@waiter/scaling'
import t from 'tap'
import { type Quota, shareCapacity } from '../src/share-capacity.ts'

const UNLIMITED: Quota = { cpus: Number.POSITIVE_INFINITY, memMb: Number.POSITIVE_INFINITY, weight: 1 }

function claim(user: string, wanted: number, changes: Partial<Claim> = {}): Claim {
  return { user, wanted, size: { cpus: 1, memMb: 1 }, priority: 1, held: 0, isIdle: false, ...changes }
}

function share(cpus: number, claims: readonly Claim[], quotas: Record<string, Partial<Quota>> = {}): number[] {
  const entries = Object.entries(quotas).map(([user, quota]) => [user, { ...UNLIMITED, ...quota }] as const)
  return [...shareCapacity(claims, { capacity: { cpus, memMb: 2 * cpus }, quotas: new Map(entries) }).values()]
}

t.test('C1 limits hold, no room is wasted, and shares do not change once they are reached', async t => {
  const random = createPrng(1)
  const failures = Array.from({ length: 300 }).flatMap(() => {
    const [capacity, quota] = [1 + random.below(30), 1 + random.below(20)]
    const claims = Array.from({ length: 6 }, () =>
      claim(`user-${random.below(3)}`, random.below(12), {
        priority: 1 + random.below(3),
        isIdle: random.below(4) === 0,
      }),
    )
    const quotas = { '*': { cpus: quota } }
    const shares = share(capacity, claims, quotas)
    const used = (user?: string): number =>
      shares.reduce((sum, count, at) => (user === undefined || claims[at]!.user === user ? sum + count : sum), 0)
    const again = share(
      capacity,
      claims.map((one, at) => ({ ...one, held: shares[at]! })),
      quotas,
    )
    const isRight = ({ user, wanted }: Claim, at: number): boolean =>
      Math.min(wanted - shares[at]!, quota - used(user), capacity - used()) === 0 && again[at] === shares[at]
    return claims.every(isRight) ? [] : [{ capacity, quota, claims, shares }]
  })
  t.strictSame(failures, [])
  t.strictSame(share(0.3, [claim('a', 9, { size: { cpus: 0.1, memMb: 0.1 } })]), [3], 'fractions add up')
})

t.test('C2 between users', async t => {
  t.strictSame(share(12, [claim('a', 500), claim('b', 2)]), [10, 2])
  t.strictSame(share(12, [claim('a', 50), claim('a', 50), claim('b', 50)]), [3, 3, 6])
  t.strictSame(share(12, [claim('a', 50, { priority: 100 }), claim('b', 50)], { b: { weight: 2 } }), [4, 8])
  const [memory, compute] = [{ size: { cpus: 1, memMb: 4 } }, { size: { cpus: 3, memMb: 1 } }]
  t.strictSame(
    share(9, [claim('a', 50, memory), claim('b', 50, compute)]),
    [3, 2],
    'two thirds of a different resource each',
  )
})

t.test('C3 between the services of a user', async t => {
  t.strictSame(share(12, [claim('a', 50, { priority: 3 }), claim('a', 50)]), [9, 3])
  t.strictSame(share(2, [claim('a', 50, { priority: 100 }), claim('a', 50)]), [1, 1])
  t.strictSame(share(1, [claim('a', 1, { held: 1 }), claim('a', 1, { priority: 2 })]), [0, 1])
})

t.test('C4 idle services yield their capacity', async t => {
  t.strictSame(share(4, [claim('a', 4, { isIdle: true, held: 4 }), claim('b', 3)]), [1, 3])
})

t.test('C5 a tie stops nothing', async t => {
  t.strictSame(share(3, [claim('a', 9, { held: 1 }), claim('b', 9, { held: 2 })]), [1, 2])
})

t.test('C8 tentative instances get only the room that nobody else needs', async t => {
  const [growing, grown] = [claim('a', 4, { firm: 1, held: 1, priority: 9 }), claim('a', 4, { firm: 1, held: 4 })]
  for (const user of ['a', 'b']) {
    t.strictSame(share(6, [growing, claim(user, 4, { held: 4 })]), [2, 4])
    t.strictSame(share(6, [growing, claim(user, 4, { held: 4, isIdle: true })]), [2, 4])
    t.strictSame(share(6, [growing, claim(user, 4, { held: 4, firm: 1 })]), [2, 4])
    t.strictSame(share(6, [grown, claim(user, 2, { held: 2, isIdle: true }), claim(user, 1)]), [3, 2, 1])
    t.strictSame(share(4, [grown, claim(user, 1, { isIdle: true })]), [4, 0])
  }
})
