import t from 'tap'
import type { WaiterApi } from '../src/http/waiter-api.ts'
import type { Io } from '../src/io.ts'
import { followAll } from '../src/status/wait.ts'

const IN_DOUBT = { state: 'probation', doubt: 'Its requests fail.' }

/** Follows a deployment whose reports are given, without the usual time of watching. */
async function follow(reports: readonly object[], options: object = {}) {
  const [left, lines] = [[...reports], [] as string[]]
  const call = async ({ path }: { path: string }) => {
    if (!path.includes('knows-doubt=true')) throw new Error('Waiter would report a doubt as a start.')
    return { etag: 'E-1', version: '2', reason: 'Why.', instances: 1, ...left.shift() }
  }
  const io = { out: () => undefined, err: (line: string) => lines.push(line) } as unknown as Io
  const readSettings = async () => ({})
  const written = { api: { call, readSettings } as unknown as WaiterApi, token: 'shop', etag: 'E-1' }
  const outcomes = await followAll(io, [written], { wait: true, observeMs: 0, pollMsMax: 50, ...options })
  return { state: outcomes.get('shop')?.state, left: left.length, lines }
}

t.test('the command waits for the verdict on a version that is in doubt', async t => {
  t.match(await follow([IN_DOUBT, IN_DOUBT, { state: 'withdrawn' }]), {
    state: 'withdrawn',
    lines: ['shop: Version 2 gets the requests. Its requests fail.', /Version 2 of shop was withdrawn/],
  })
  t.match(await follow([IN_DOUBT, { state: 'probation' }, { state: 'withdrawn' }]), { state: 'serving', left: 1 })
})

t.test('--watch-secs also limits the wait for a verdict', async t => {
  t.match(await follow([IN_DOUBT, { state: 'withdrawn' }], { watchSecs: 0 }), { state: 'serving', left: 1 })
})
