import { silentLogger } from '@waiter/base'
import { createRecorder, eventually } from '@waiter/testkit'
import t, { type Test } from 'tap'
import { createMemoryStore, type KeyValueStore, storeUnavailable } from '../src/index.ts'
import { StoreMirror } from '../src/port.ts'

/** Each write is `key=value`, or `key` for a deletion. Their positions are their versions. */
async function storeOf(writes: string): Promise<KeyValueStore> {
  const store = createMemoryStore()
  for (const [key = '', value] of writes.split(' ').map(write => write.split('=')))
    await store.compareAndSet(key, (await store.get(key))?.version ?? 0, value)
  return store
}

/** A mirror whose store can be exchanged, as that of a router is in a restore. */
async function follow(t: Test, first: KeyValueStore) {
  let current = first
  const mirror = new StoreMirror({
    store: { ...first, watch: (...args) => current.watch(...args), list: prefix => current.list(prefix) },
    prefix: '',
    parse: text => text,
    log: silentLogger,
  })
  void mirror.run()
  t.teardown(() => mirror.stop())
  await mirror.ready
  const content = () =>
    [...mirror.entries()]
      .map(entry => entry.join('='))
      .sort()
      .join(' ')
  const switchTo = async (next: KeyValueStore) => {
    const former = current
    current = next
    await former.close()
  }
  return {
    mirror,
    content,
    switchTo,
    until: (wanted: string) => eventually(() => content() === wanted || undefined, wanted),
  }
}

const RESTORES = [
  ['lower versions', 'x=1 x=2 a=old b=old', 'a=new', 'a=new'],
  ['the same version with another text', 'a=old', 'a=new', 'a=new'],
  ['a lower version in a store that has counted further', 'x=1 x a=old', 'a=new x=1 x=2 x=3 x', 'a=new'],
  ['an entry that is gone', 'a=same b=old', 'a=same', 'a=same'],
] as const

for (const [name, before, after, wanted] of RESTORES)
  t.test(`a mirror follows a restored store: ${name}`, async t => {
    const { mirror, switchTo, until } = await follow(t, await storeOf(before))
    mirror.learn('deleted', undefined, 99)
    const restored = await storeOf(after)
    await switchTo(restored)
    await until(wanted)
    await restored.compareAndSet('deleted', 0, 'again')
    await t.resolves(until(`${wanted} deleted=again`))
  })

t.test('a mirror does not roll back to the state of a lagging node without a majority', async t => {
  const { content, switchTo } = await follow(t, await storeOf('a=old a=new b=new'))
  const asked = createRecorder<string>()
  const list = (prefix: string): never => {
    asked.push(prefix)
    throw storeUnavailable('There is no majority.')
  }
  await switchTo({ ...(await storeOf('a=old')), list })
  await asked.waitForCount(2)
  t.equal(content(), 'a=new b=new')
})
