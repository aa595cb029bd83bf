import { LeaderWriter, silentLogger } from '@waiter/base'
import { VirtualClock } from '@waiter/testkit/clock'
import t from 'tap'
import { RECORD_WRITES_MAX } from '../../base/src/leader-writer.ts'
import { createMemoryStore, type Outcome, storeUnavailable, VALUE_BYTES_MAX } from '../src/index.ts'

type Send = () => Promise<Outcome>
const refuse = (): Promise<never> => Promise.reject(storeUnavailable('There is no majority.'))
const loseAnswer = (send: Send): Promise<never> => send().then(refuse)

class World {
  readonly clock = new VirtualClock()
  readonly store = createMemoryStore()
  readonly term = new AbortController()
  /** What happens to the next writes, in turn. All later ones succeed. */
  readonly faults: ((send: Send) => Promise<Outcome>)[] = []
  readonly sent: (string | undefined)[] = []
  readonly learnt: (string | undefined)[] = []
  readonly warnings: string[] = []
  readonly tokens: unknown[] = []
  readonly writer = new LeaderWriter({
    store: {
      get: this.store.get,
      compareAndSet: (key, version, text) => {
        this.sent.push(text)
        const send = () => this.store.compareAndSet(key, version, text)
        return this.faults.shift()?.(send) ?? send()
      },
    },
    prefix: 'p/',
    mirror: { learn: (_name, text) => this.learnt.push(text) },
    clock: this.clock,
    signal: this.term.signal,
    log: {
      ...silentLogger,
      warn: (fields, message) => {
        this.warnings.push(message)
        this.tokens.push((fields as { token: unknown }).token)
      },
    },
    logFieldsOf: token => ({ token }),
  })

  /** Lets time pass, and returns what has become of the promise. */
  async after(ms: number, promise: Promise<unknown>): Promise<unknown> {
    await this.clock.advance(ms)
    return await Promise.race([promise, 'pending']).catch(error => `rejected: ${error.code ?? error.message}`)
  }

  async read(name = 'a'): Promise<string | undefined> {
    return (await this.store.get(`p/${name}`))?.value
  }

  async writeAsOther(text: string): Promise<void> {
    await this.store.compareAndSet('p/a', (await this.store.get('p/a'))?.version ?? 0, text)
  }
}

t.test('the writes of a record take effect in order, and puts in a row share one', async t => {
  const w = new World()
  for (const text of ['1', undefined, '2']) void w.writer.put('a', text)
  void w.writer.update('a', stored => `${stored}3`)
  const last = w.writer.put('a', '23')
  t.equal(w.writer.isWriting('a'), true)
  t.equal(await w.after(0, last), undefined)
  t.strictSame([w.sent, w.learnt, await w.read(), w.writer.isWriting('a')], [['2', '23'], ['2', '23'], '23', false])
})

t.test('a write is repeated until it is stored, and holds up only its own record', async t => {
  const w = new World()
  w.faults.push(refuse)
  const written = w.writer.put('a', '1')
  t.equal(await w.after(0, w.writer.put('b', '2')), undefined)
  w.faults.push(...Array(8).fill(refuse))
  t.equal(await w.after(9_000, written), 'pending')
  t.equal(await w.after(3_000, written), undefined)
  t.strictSame([await w.read(), w.warnings], ['1', ['could not store a record; retrying']])
})

t.test('a failed write cannot take effect after a later one has been confirmed', async t => {
  const w = new World()
  await w.writeAsOther('old')
  const delayed: Send[] = []
  w.faults.push(send => {
    delayed.push(send)
    return refuse()
  })
  await w.after(0, w.writer.put('a', 'new'))
  t.equal(await w.after(100, w.writer.put('a', 'old')), undefined)
  t.equal((await delayed[0]!()).kind, 'conflict')
})

t.test('an update is computed again from what another writer has stored', async t => {
  const w = new World()
  const interfere = async (send: Send) => w.writeAsOther(`other${w.sent.length}`).then(send)
  w.faults.push(...Array(6).fill(interfere))
  const updated = w.writer.update('a', stored => `${stored}+`)
  t.equal(await w.after(0, updated), 'pending', 'many conflicts are no success')
  t.strictSame([await w.after(100, updated), await w.read()], [undefined, 'other6+'])
})

t.test('a replacement tells its own lost write from that of another writer', async t => {
  const w = new World()
  w.faults.push(loseAnswer)
  t.equal(await w.after(100, w.writer.replace('a', 0, 'mine')), 1)
  await w.writeAsOther('theirs')
  t.equal(await w.after(0, w.writer.replace('a', 1, undefined)), undefined)
  t.strictSame([await w.read(), w.learnt], ['theirs', ['mine', 'theirs']])
  t.equal(await w.after(0, w.writer.replace('a', 2, undefined)), 0)
})

t.test('a write that cannot succeed is rejected, and the next one goes on', async t => {
  const w = new World()
  const tooLarge = w.writer.put('a', 'x'.repeat(VALUE_BYTES_MAX + 1))
  const unreadable = w.writer.update('a', () => {
    throw new Error('unreadable')
  })
  void w.writer.put('a', '1')
  t.equal(await w.after(0, tooLarge), 'rejected: WTR_STORE_LIMIT')
  t.equal(await w.after(0, unreadable), 'rejected: unreadable')
  t.strictSame([await w.read(), w.warnings], ['1', ['could not store a record']])
})

t.test('an outage does not keep a lost write out of the log, which names both records', async t => {
  const w = new World()
  w.faults.push(refuse)
  await w.after(1_000, w.writer.put('a', '1'))
  await w.after(0, w.writer.put('b', 'x'.repeat(VALUE_BYTES_MAX + 1)))
  t.strictSame(w.warnings, ['could not store a record; retrying', 'could not store a record'])
  t.strictSame(w.tokens, ['a', 'b'])
})

t.test('when the term ends, all unfinished writes are rejected, and none is sent', async t => {
  const w = new World()
  w.faults.push(refuse)
  const writes = [w.writer.put('a', '1')]
  await w.clock.settle()
  writes.push(w.writer.put('b', '2'))
  w.term.abort()
  writes.push(w.writer.put('c', '3'))
  for (const write of writes) t.equal(await w.after(5_000, write), 'rejected: WTR_STORE_UNAVAILABLE')
  t.strictSame([w.sent, w.clock.pendingTimers], [['1'], 0])
})

t.test('a write is not sent if the term ends after its record has been read', async t => {
  const w = new World()
  const updated = w.writer.update('a', () => {
    w.term.abort()
    return '1'
  })
  t.strictSame([await w.after(0, updated), w.sent], ['rejected: WTR_STORE_UNAVAILABLE', []])
})

t.test('the number of unfinished writes is limited', async t => {
  const w = new World()
  for (let count = 0; count < RECORD_WRITES_MAX; count++) void w.writer.put('a', '1')
  t.equal(await w.after(0, w.writer.put('b', '2')), 'rejected: WTR_STORE_UNAVAILABLE')
  t.equal(await w.after(0, w.writer.put('b', '2')), undefined, 'finished writes make room')
})

t.test('a put waits for its delay, unless a later write of the record may not wait', async t => {
  const w = new World()
  const delayed = w.writer.put('a', '1', 1_000)
  void w.writer.put('a', '2', 5_000)
  t.equal(await w.after(999, delayed), 'pending')
  t.equal(await w.after(1, delayed), undefined)
  void w.writer.put('a', '3', 1_000)
  const urgent = w.writer.update('a', stored => `${stored}4`)
  t.equal(await w.after(0, urgent), undefined)
  await w.clock.advance(5_000)
  t.strictSame(w.sent, ['2', '3', '34'])
})

t.test('a further put does not cut the back-off of its record short', async t => {
  const w = new World()
  w.faults.push(refuse)
  await w.after(0, w.writer.put('a', '1'))
  const second = w.writer.put('a', '2')
  t.equal(await w.after(99, second), 'pending')
  t.equal(await w.after(1, second), undefined)
})
