import t from 'tap'
import { waitForReplacement } from '../src/status/versions.ts'

const POLLS = 8

/** Follows a replacement whose old instance has a session until the last poll. */
async function follow(body: object, columns?: number, mayLeaveSessions = true) {
  let polls = 0
  const said: string[] = []
  const io = { columns, out: () => undefined, err: (line: string) => said.push(line) }
  const api = {
    readToken: async () => ({ body }),
    call: async () => {
      polls += 1
      const old = polls < POLLS ? [{ 'instance-id': 's.old', state: 'stopping' }] : []
      const instances = [{ 'instance-id': 's.new', state: 'healthy' }, ...old]
      return { status: { state: 'running', instances: 1 }, instances, events: [] }
    },
  }
  const replacement = { api: api as never, token: 'shop', oldIds: ['s.old'], mayLeaveSessions }
  await waitForReplacement(io as never, replacement, { pollMsMax: 1 })
  return { waits: polls === POLLS, saysWhy: said.some(line => line.includes('Waiting for the sessions')) }
}

t.test('a script waits until the old values are gone, unless the token says otherwise', async t => {
  const sticky = { affinity: 'cookie', 'session-idle-secs': 1800 }
  const marked = { ...sticky, metadata: { 'secrets-wait': 'new-instances' } }
  t.strictSame(await follow(sticky), { waits: true, saysWhy: true })
  t.strictSame(await follow(sticky, 80), { waits: false, saysWhy: false })
  t.strictSame(await follow(marked), { waits: false, saysWhy: false })
  t.strictSame(await follow(marked, 80, false), { waits: true, saysWhy: false })
  t.strictSame(await follow({}, 80), { waits: true, saysWhy: false })
})
