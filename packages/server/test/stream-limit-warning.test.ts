import { silentLogger } from '@waiter/base'
import t from 'tap'
import { createStreamLimitWarning } from '../src/router/stream-limit-warning.ts'

t.test('the warning about the limit of streams names the client, and comes at most once a minute', async t => {
  const logged: unknown[] = []
  let nowMs = 0
  const warn = createStreamLimitWarning({ ...silentLogger, warn: fields => logged.push(fields) }, () => nowMs)
  for (const atMs of [0, 1, 59_999, 60_000]) {
    nowMs = atMs
    warn(`at ${atMs}`)
  }
  t.strictSame(logged, [{ client: 'at 0' }, { client: 'at 60000' }])
})
