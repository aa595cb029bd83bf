import { silentLogger } from '@waiter/base'
import t from 'tap'
import { type LeaderSession, Leadership } from '../src/leading/leadership.ts'

interface FakeSession extends LeaderSession {
  readonly term: number
  isHalted: boolean
  readonly gone: PromiseWithResolvers<void>
}

/** Records the leadership's actions in order. The test decides when starts and stops complete. */
function createWorld() {
  const events: string[] = []
  const begun: {
    readonly term: number
    readonly signal: AbortSignal
    readonly done: PromiseWithResolvers<FakeSession>
  }[] = []
  const leadership = new Leadership<FakeSession>({
    begin: (term, signal) => {
      const done = Promise.withResolvers<FakeSession>()
      events.push(`begin ${term}`)
      begun.push({ term, signal, done })
      return done.promise
    },
    onChange: session => events.push(session === undefined ? 'nobody' : `serves ${session.term}`),
    log: silentLogger,
  })
  const sessionOf = (term: number): FakeSession => {
    const gone = Promise.withResolvers<void>()
    const session: FakeSession = {
      term,
      gone,
      isHalted: false,
      halt: () => {
        if (!session.isHalted) events.push(`halt ${term}`)
        session.isHalted = true
      },
      ended: () => gone.promise,
    }
    return session
  }
  const settle = async (): Promise<void> => {
    const TURNS = 5
    for (let turn = 0; turn < TURNS; turn++) await new Promise(setImmediate)
  }
  return { events, begun, leadership, sessionOf, settle }
}

t.test('a session starts with leadership, and halts synchronously when it is lost', async t => {
  const { events, begun, leadership, sessionOf, settle } = createWorld()
  leadership.set(3)
  const session = sessionOf(3)
  begun[0]?.done.resolve(session)
  await settle()
  t.strictSame(events, ['begin 3', 'serves 3'])
  leadership.set(undefined)
  t.strictSame(events, ['begin 3', 'serves 3', 'halt 3', 'nobody'], 'at once')
  t.ok(begun[0]?.signal.aborted)
})

t.test('a new session waits until the previous one has stopped', async t => {
  const { events, begun, leadership, sessionOf, settle } = createWorld()
  leadership.set(3)
  const former = sessionOf(3)
  begun[0]?.done.resolve(former)
  await settle()
  leadership.set(undefined)
  leadership.set(7)
  await settle()
  t.notOk(events.includes('begin 7'))
  former.gone.resolve()
  await settle()
  begun[1]?.done.resolve(sessionOf(7))
  await settle()
  t.strictSame(events.slice(-2), ['begin 7', 'serves 7'])
  t.equal(leadership.current?.term, 7)
})

t.test('a session never serves if leadership is lost during its startup', async t => {
  const { events, begun, leadership, sessionOf, settle } = createWorld()
  leadership.set(3)
  leadership.set(undefined)
  const session = sessionOf(3)
  begun[0]?.done.resolve(session)
  session.gone.resolve()
  await settle()
  t.strictSame(events, ['begin 3', 'halt 3'])
  t.equal(leadership.current, undefined)
  leadership.set(4)
  await settle()
  t.equal(begun.length, 2, 'and the next one begins')
})

t.test('a failed session start is retried while this node leads', async t => {
  const { events, begun, leadership, sessionOf, settle } = createWorld()
  leadership.set(3)
  begun[0]?.done.reject(new Error('no scheduler'))
  while (begun.length < 2) await settle()
  begun[1]?.done.resolve(sessionOf(3))
  await settle()
  t.strictSame(events, ['begin 3', 'begin 3', 'serves 3'])
})

t.test('after a freeze, leadership changes do not affect the running session', async t => {
  const { events, begun, leadership, sessionOf, settle } = createWorld()
  leadership.set(3)
  const session = sessionOf(3)
  begun[0]?.done.resolve(session)
  await settle()
  t.equal(await leadership.freeze(), session)
  leadership.set(undefined)
  leadership.set(9)
  await settle()
  t.strictSame(events, ['begin 3', 'serves 3'])
  t.notOk(session.isHalted)
})

t.test('a freeze during startup leaves nothing running', async t => {
  const { begun, leadership, sessionOf } = createWorld()
  leadership.set(3)
  const frozen = leadership.freeze()
  t.ok(begun[0]?.signal.aborted)
  const session = sessionOf(3)
  session.gone.resolve()
  begun[0]?.done.resolve(session)
  t.equal(await frozen, undefined)
  t.ok(session.isHalted)
})
