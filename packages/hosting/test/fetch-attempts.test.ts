import type { PendingStart } from '@waiter/drivers/process-parts'
import t from 'tap'
import { FetchAttempts } from '../src/host/releases/fetch-attempts.ts'
import type { ReleaseHost } from '../src/host/releases/release-host.ts'

t.test('after a failure, instances wait for a pause, and a repeated release step does not', async t => {
  let nowMs = 0
  const clock = { nowMs: () => nowMs, schedule: () => () => undefined }
  const host = { hostId: 'a', clock, signal: new AbortController().signal }
  const attempts = new FetchAttempts(host as unknown as ReleaseHost)
  const begin = (id: string, role: object) => attempts.endPauseFor({ definition: { id }, ...role } as PendingStart)
  const succeed = () => attempts.run('shop newest', 'unpack', async () => 'done')
  const fail = async () => {
    nowMs += 1_000
    throw Object.assign(new Error(), { code: 'ENOSPC' })
  }
  await t.rejects(attempts.run('shop newest', 'unpack', fail), /disk is full/)
  begin('shop', { isInstance: true })
  begin('blog', { isReleaseStep: true })
  await t.rejects(succeed(), /disk is full/)
  begin('shop', { isReleaseStep: true })
  t.equal(await succeed(), 'done')
})
