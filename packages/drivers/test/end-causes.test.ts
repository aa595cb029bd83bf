import t from 'tap'
import { withEndCause } from '../src/migrations/end-causes.ts'

t.test('an instance that a release up to 0.3.0 has ended gets its cause', async t => {
  for (const [message, endCause] of [
    ['Exited with code 0', { kind: 'exit' }],
    ['Killed by signal SIGSEGV', { kind: 'signal', signal: 'SIGSEGV' }],
    ['Failed 1 health check in a row', { kind: 'health-checks' }],
    ['Exceeded grace period of 30 seconds', undefined],
    [null, undefined],
  ] as const)
    t.strictSame(withEndCause({ message }), { message, ...(endCause && { endCause }) })
  const typed = { message: 'Exited with code 0', endCause: { kind: 'health-checks' } } as const
  t.equal(withEndCause(typed), typed)
})
