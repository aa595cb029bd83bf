import t from 'tap'
import { describeOversize } from '../src/description/oversize.ts'

const NONE = Number.POSITIVE_INFINITY
const LIMITS = {
  capacity: { cpus: 16, memMb: 8192 },
  quotas: new Map([
    ['shop', { cpus: NONE, memMb: NONE }],
    ['*', { cpus: 2, memMb: NONE }],
  ]),
}

t.test('names the limit that even one instance exceeds', async t => {
  const cases = [
    [{ cpus: 16, mem: 8192 }, 'shop', undefined],
    [{}, 'ada', undefined],
    [{ cpus: 1, mem: 9000 }, 'shop', /mem is 9000, but the capacity of the cluster is 8192.*scaling\.capacity/],
    [{ cpus: 17, mem: 64 }, 'shop', /cpus is 17, but the capacity of the cluster is 16/],
    [{ cpus: 3, mem: 64 }, 'ada', /cpus is 3, but the quota of ada is 2.*scaling\.quotas/],
  ] as const
  for (const [size, user, expected] of cases) {
    const text = describeOversize(size, user, LIMITS)
    if (expected === undefined) t.equal(text, undefined)
    else t.match(text, expected)
  }
  t.equal(describeOversize({ cpus: 32, mem: 131_072 }, 'ada', undefined), undefined)
})
