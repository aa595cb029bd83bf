import type { Descriptor } from '@waiter/services'
import { VirtualClock } from '@waiter/testkit/clock'
import t from 'tap'
import { type AddressChange, AddressedStreams, STREAM_GRACE_MS } from '../src/versions/addressed-streams.ts'

function begin() {
  const clock = new VirtualClock()
  const world = { change: undefined as AddressChange | undefined, ended: [] as string[] }
  const streams = new AddressedStreams({
    schedule: (delayMs, task) => clock.schedule(delayMs, task),
    findChange: () => world.change,
  })
  return {
    streams,
    world,
    open: (name: string, token = 'shop') => {
      const descriptor = { discovery: { records: [{ token }] } } as unknown as Descriptor
      const stream = { descriptor, isTunnel: name === 'socket', end: () => void world.ended.push(name) }
      streams.add(stream)
      return stream
    },
    change: (change: AddressChange | undefined) => {
      world.change = change
      streams.tokenChanged('shop')
    },
    after: async (delayMs: number): Promise<string[]> => {
      await clock.advance(delayMs)
      return world.ended.splice(0)
    },
  }
}

t.test('a removed or closed tag ends its WebSockets at once, and its other streams soon', async t => {
  const { open, change, after, streams } = begin()
  for (const name of ['socket', 'events']) open(name)
  open('other', 'blog')
  const short = open('short')
  change(undefined)
  t.strictSame(await after(STREAM_GRACE_MS.moved), [])
  change('revoked')
  t.strictSame(await after(1), ['socket'])
  streams.delete(short)
  open('late')
  t.strictSame(await after(STREAM_GRACE_MS.revoked), ['events', 'late'])
})

t.test('the streams of a moved tag get more time, and stay if it moves back', async t => {
  const { open, change, after } = begin()
  open('socket')
  change('moved')
  t.strictSame(await after(STREAM_GRACE_MS.moved - 1), [])
  change(undefined)
  t.strictSame(await after(STREAM_GRACE_MS.moved), [])
  change('moved')
  t.strictSame(await after(STREAM_GRACE_MS.moved - 1), [])
  change('moved')
  t.strictSame(await after(1), ['socket'], 'a further write does not extend the time')
})
