import { updateRecord } from '@waiter/base'
import { createServicesConfig, resolveDescriptor, setTag, type TokenRecord, tagsOf } from '@waiter/services'
import { addUses, readUseRecord } from '@waiter/services/use'
import t, { type Test } from 'tap'
import { beginWithToken } from '../support/token-world.ts'

const MINUTE = 60_000
const config = createServicesConfig()

/** Gives the first of two versions the lasting tag `kept`, and the tag `v1`, which expires after an hour. */
async function begin(t: Test) {
  const w = await beginWithToken(t)
  await w.write('1')
  await w.write('2')
  const read = async (): Promise<TokenRecord> => JSON.parse((await w.store.get('tokens/shop'))!.value)
  const put = async (key: string, update: (text: string | undefined) => string | undefined): Promise<void> => {
    await updateRecord({ store: w.store, key, update, busy: 'give-up' })
    await w.quiesce()
  }
  let record = await read()
  for (const wish of [{ name: 'kept' }, { name: 'v1', expiresAfterHours: 1 }]) {
    const input = { token: 'shop', record, rollout: undefined, config, user: 'alice', nowMs: w.clock.wallMs() }
    const tagged = setTag({ ...wish, version: '1' }, { ...input, findHostHolder: () => undefined })
    if (tagged.ok) record = tagged.value
  }
  const restore = (changes: object = {}) => put('tokens/shop', () => JSON.stringify({ ...record, ...changes }))
  await restore()
  await w.pass(5 * MINUTE, MINUTE)
  return {
    w,
    record,
    read,
    restore,
    /** Returns the tags that the token has after so many minutes. */
    after: async (minutes: number): Promise<string> => {
      await w.pass(minutes * MINUTE, MINUTE)
      return tagsOf(await read())
        .map(({ name }) => name)
        .join()
    },
    /** Stores a request, as a router does. */
    call: (tag: string) => {
      const callers = [{ user: '', address: '', agent: '', atMs: w.clock.wallMs() }]
      const notes = [{ id: tagsOf(record)[0]!.id, tag, callers }]
      return put('version-use/shop', text => JSON.stringify(addUses(readUseRecord(text, 'alice'), notes, record)))
    },
  }
}

t.test('a tag ends an hour and five minutes after its own last request', async t => {
  const { after, call, read, record } = await begin(t)
  t.equal(await after(50), 'kept,v1')
  await call('v1')
  t.equal(await after(50), 'kept,v1')
  await call('kept')
  t.equal(await after(14), 'kept,v1')
  t.equal(await after(2), 'kept')
  const { 'version-tags': tags, ...rest } = await read()
  t.match(tags?.ended, [{ name: 'v1', cause: 'expired' }])
  t.strictSame({ ...rest, 'version-tags': record['version-tags'] }, record)
})

t.test('the count outlasts changes of leader, which find the sleeping token', async t => {
  const { w, after } = await begin(t)
  for (const round of [1, 2]) {
    t.equal(await after(27), 'kept,v1', `round ${round}`)
    await w.changeLeader()
  }
  t.equal(await after(27), 'kept')
})

t.test('time without a leader does not count', async t => {
  const { w, after } = await begin(t)
  await w.reboot(() => w.clock.advance(600 * MINUTE))
  t.equal(await after(60), 'kept,v1')
  t.equal(await after(15), 'kept')
})

t.test('a tag that a restore brings back gets its whole time again', async t => {
  const { after, restore } = await begin(t)
  t.equal(await after(200), 'kept')
  await restore()
  t.equal(await after(64), 'kept,v1')
  t.equal(await after(2), 'kept')
})

t.test('a tag stays while its pinned service has an open request', async t => {
  const { w, after, record } = await begin(t)
  const request = { headers: new Map([['token', 'shop---v1']]), host: undefined, requester: 'alice', isOneUser: false }
  const resolved = resolveDescriptor({ ...request, findToken: name => (name === 'shop' ? record : undefined), config })
  if (!resolved.ok) throw new Error(resolved.error.message)
  w.front.sourceTokens = [...resolved.value.reference]
  await w.send(1, resolved.value.definition)
  t.equal(await after(140), 'kept,v1')
  await w.answer(resolved.value.definition)
  t.equal(await after(66), 'kept')
})

t.test('no tag expires in a store that clusters share', async t => {
  const { w, after } = await begin(t)
  Object.assign(w.store, { describeShared: async () => ({}) })
  t.equal(await after(200), 'kept,v1')
})

t.test('the callers go with the token, and with its owner', async t => {
  for (const changes of [{ deleted: true }, { owner: 'bob' }]) {
    const { w, call, restore } = await begin(t)
    await call('v1')
    await restore({ 'last-update-user': 'editor' })
    t.match((await w.store.get('version-use/shop'))?.value, '"tag":"v1"')
    await restore({ ...changes, 'version-tags': undefined })
    t.equal(await w.store.get('version-use/shop'), undefined, JSON.stringify(changes))
  }
})
