// This test drains a node and deletes the leader, so `test-main.ts` runs it alone.
import { eventually } from '@waiter/testkit'
import t from 'tap'
import { SKIPS_LONG_TESTS } from '../support/long-tests.ts'
import { findWaiter, get, IMAGES, kubectl } from './fixture.ts'
import { LEDGER, LedgerWriter } from './ledger.ts'

const UPDATES = 10
const WAIT = { everyMs: 200, timeoutMs: 120_000 }
const NAMESPACE = process.env.WAITER_NAMESPACE ?? 'waiter'
const LONG = { skip: SKIPS_LONG_TESTS, timeout: 600_000 }

t.setTimeout(LONG.timeout)
t.test('SQLite takes writes through updates, a drain and a deleted leader', LONG, async t => {
  const waiter = await findWaiter(NAMESPACE)
  const api = async (method: string, path: string, body?: object) => {
    const headers = { authorization: `Bearer ${waiter.key}` }
    const response = await fetch(waiter.url + path, { method, headers, body: JSON.stringify(body) ?? null })
    if (!response.ok) throw new Error(`${response.status} ${await response.text()}`)
    return (await response.json()) as { leader?: string }
  }
  const write = (WORD: string) => {
    const token = {
      ...{ version: WORD, image: IMAGES.shell, cmd: 'exec node -e "$LEDGER"', cpus: 0.02, mem: 128 },
      ...{ 'run-as-user': 'admin', 'data-directory': true, 'single-instance': true, 'concurrency-level': 10 },
      env: { LEDGER, WORD, DB: '$WAITER_DATA/ledger.db' },
    }
    return eventually(() => api('POST', '/token?token=ledger', token), 'the write of the token', WAIT)
  }
  await write('0')
  const writer = new LedgerWriter(waiter, 'ledger')
  t.teardown(async () => {
    await writer.stop()
    await api('DELETE', '/token?token=ledger')
    await api('DELETE', '/data-directories?token=ledger')
  })
  const untilWritesReach = (word: string) => {
    const wanted = writer.acknowledged.length + 5
    const check = () => (writer.word === word && writer.acknowledged.length >= wanted) || undefined
    return eventually(check, `writes to version ${word}`, WAIT)
  }
  await untilWritesReach('0')
  for (let update = 1; update <= UPDATES; update++) {
    await write(String(update))
    await untilWritesReach(String(update))
  }

  const selector = 'waiter/single-instance=ledger'
  const [{ spec }] = (await get('pods', `--namespace=${NAMESPACE}-services`, `--selector=${selector}`)).items
  try {
    await kubectl(['drain', spec.nodeName, `--pod-selector=${selector}`, '--timeout=100s'])
  } finally {
    await kubectl(['uncordon', spec.nodeName])
  }
  await untilWritesReach(String(UPDATES))

  // The leader goes in the middle of an update.
  const { leader = '' } = await api('GET', '/cluster/members')
  await write('last')
  await kubectl(['delete', 'pod', `--namespace=${NAMESPACE}`, leader.replace(/-1$/, ''), '--grace-period=1'])
  await untilWritesReach('last')

  const { runs, faults } = await writer.audit()
  t.strictSame(faults, { lost: [], overlaps: [], failures: [] })
  t.ok(runs.length >= UPDATES + 3, 'every update and the drain have replaced the instance')
  const longest = (writer.longestWaitMs / 1000).toFixed(1)
  t.comment(`${writer.acknowledged.length} writes to ${runs.length} instances; the longest wait was ${longest} s`)
})
