import { mock } from 'node:test'
import { silentLogger, WaiterError } from '@waiter/base'
import { compareRows, type Explanation, type StatusRow } from '@waiter/status'
import * as fc from 'fast-check'
import t, { type Test } from 'tap'
import type { Output } from '../src/feed/channel.ts'
import { Feed, STREAM_MESSAGES, UPDATE_MS, VIEWERS_MAX } from '../src/feed/feed.ts'
import { parseView } from '../src/feed/parse-view.ts'
import { type RowChange, RowIndex } from '../src/feed/row-index.ts'
import type { Parts } from '../src/messages.ts'

const SETUP = { settings: [], variables: [], hosts: [], sizes: [], releases: {} }

mock.timers.enable({ apis: ['setInterval'] })

function rowOf(name: string, changes: Partial<StatusRow> = {}): StatusRow {
  return {
    name,
    kind: 'token',
    owner: 'alice',
    state: 'running',
    since: null,
    'needs-attention': changes.state === 'failing',
    reason: '',
    'serving-version': '1',
    'wanted-version': '1',
    'service-id': name,
    instances: 1,
    'wanted-instances': 1,
    'running-requests': 0,
    'waiting-requests': 0,
    requests: null,
    errors: null,
    'median-latency-ms': null,
    'last-request': null,
    ...changes,
  }
}

class Viewer implements Output {
  readonly messages: Parts[] = []
  isReading = true
  hasEnded = false
  onDrain: (() => void) | null = null
  onClosed: (() => void) | null = null

  get parts(): Parts {
    return Object.assign({}, ...this.messages)
  }

  get names(): string[] | undefined {
    return this.parts.rows?.map(row => row.name)
  }

  write(piece: Uint8Array): boolean {
    this.messages.push(JSON.parse(String(piece).slice('data:'.length)))
    return this.isReading
  }

  end(): void {
    this.hasEnded = true
  }
}

async function tick(times = 1): Promise<void> {
  for (let done = 0; done < times; done++) {
    mock.timers.tick(UPDATE_MS)
    // Each view takes one turn of the event loop.
    for (let turn = 0; turn < 30; turn++) await new Promise(setImmediate)
  }
}

function start(t: Test, first: readonly StatusRow[]) {
  const rows = new Map(first.map(row => [row.name, row]))
  const listeners = new Set<(change: RowChange) => void>()
  const explained: string[] = []
  const tags = { mark: '' }
  const overview = {
    rows,
    warnings: [],
    isInformed: true,
    refresh: async () => {},
    subscribe: (listener: (change: RowChange) => void) => {
      listeners.add(listener)
      return () => listeners.delete(listener)
    },
    showTo: (_requester: string, row: StatusRow) => row,
    isOwn: (requester: string, row: StatusRow) => row.owner === requester,
    explain: async (name: string, requester: string) => {
      explained.push(requester)
      if (!rows.has(name)) throw new WaiterError('Not found', { code: 'WTR_NO_SUCH_TOKEN', status: 404 })
      return { status: rows.get(name), output: [`for ${requester}`] } as unknown as Explanation
    },
  }
  const feed = new Feed(
    {
      overview,
      members: () => Promise.reject(new Error('/secret/path')),
      setupOf: async () => SETUP,
      markTags: () => tags.mark,
      warnings: () => [],
    },
    silentLogger,
  )
  t.teardown(() => feed.stop())
  const watch = async (query = '', requester = 'alice'): Promise<Viewer> => {
    const viewer = new Viewer()
    const visitor = { requester, isAdministrator: requester === 'root', baseUrl: 'http://localhost' }
    feed.add(requester, parseView(new URLSearchParams(query), visitor), true, () => viewer)
    await new Promise(setImmediate)
    return viewer
  }
  const change = (row: StatusRow): Promise<void> => {
    rows.set(row.name, row)
    for (const listener of listeners) listener({ changed: [row], removed: [] })
    return tick()
  }
  return { overview, listeners, explained, tags, watch, change }
}

t.test('a viewer gets one page of the list, and the totals of all pages', async t => {
  const many = Array.from({ length: 120 }, (_, at) => rowOf(`s-${100 + at}`, { errors: at }))
  const { watch } = start(t, [...many, rowOf('Zoo', { state: 'failing' }), rowOf('his', { owner: 'bob' })])
  const { parts, names } = await watch()
  t.match(parts.listing, { counts: { all: 121, attention: 1, running: 120 }, totals: { instances: 121 }, pages: 3 })
  t.strictSame([names?.length, names?.[0]], [50, 'Zoo'])
  t.equal((await watch('page=99')).names?.length, 21)
  t.equal((await watch('sort=errors')).names?.[0], 's-219')
  t.strictSame((await watch('page=-1&sort=x&filter=x')).names, names)
  for (const query of ['filter=attention', 'filter=failing', 'search=zOO'])
    t.strictSame((await watch(query)).names, ['Zoo'])
  t.strictSame((await watch('', 'bob')).names, ['his'])
  t.strictSame((await watch('search=bob', 'root')).names, ['his'])
  t.strictSame((await watch('search=bob&owners=all')).names, ['his'])
})

t.test('idle services are collapsed, unless they have something to say', async t => {
  const idle = (name: string, changes: Partial<StatusRow> = {}) =>
    rowOf(name, { state: 'idle', instances: 0, 'wanted-instances': 0, ...changes })
  const many = Array.from({ length: 60 }, (_, at) => idle(`s-${100 + at}`))
  const notable = [
    idle('a', { 'needs-attention': true }),
    idle('b', { cause: 'maintenance' }),
    idle('c', { errors: 1 }),
    idle('e', { instances: 1 }),
  ]
  const { watch } = start(t, [...many, ...notable, rowOf('d')])
  const { parts, names } = await watch()
  t.strictSame(names, ['a', 'd', 'b', 'c', 'e'])
  t.match(parts.listing, { pages: 1, collapsed: { count: 60, names: { length: 50, 0: 's-100' } } })
  t.strictSame((await watch('search=159')).parts.listing?.collapsed, { count: 1, names: ['s-159'] })
  t.match((await watch('filter=idle')).parts, { rows: { length: 50 }, listing: { pages: 2, collapsed: { count: 0 } } })
})

t.test('the list plots its own tokens if they are few, and otherwise the cluster', async t => {
  const many = Array.from({ length: 60 }, (_, at) => rowOf(`s-${100 + at}`))
  const { watch } = start(t, [...many, rowOf('his', { owner: 'bob' }), rowOf('loose', { kind: 'service' })])
  t.strictSame((await watch('', 'bob')).parts.plotted, ['his'])
  for (const query of ['search=s-1', 'search=loose', 'search=nothing', 'owners=all'])
    t.equal((await watch(query)).parts.plotted, null, query)
})

t.test('only changes are sent, and a slow viewer catches up without a queue', async t => {
  const { watch, change } = start(t, [rowOf('a')])
  const [quick, slow] = [await watch(), await watch()]
  slow.isReading = false
  await tick()
  t.equal(quick.messages[1]?.rows, undefined)
  await change(rowOf('b'))
  t.strictSame([quick.names, slow.messages.length], [['a', 'b'], 2])
  slow.onDrain?.()
  await tick()
  t.strictSame(slow.parts, quick.parts)
})

t.test('explanations are cached per user, and a load change alone does not refresh them', async t => {
  const { watch, change, explained, tags } = start(t, [rowOf('a')])
  const crowd = await Promise.all(Array.from({ length: 20 }, (_, at) => watch(`search=${at}`)))
  const [alice, , bob] = [await watch('service=a'), await watch('service=a'), await watch('service=a', 'bob')]
  t.match(bob.parts, { explanation: { output: ['for bob'] }, isOwn: false })
  bob.onClosed?.()
  tags.mark = 'moved'
  await change(rowOf('a', { requests: 7 }))
  t.strictSame([alice.parts.status?.requests, alice.parts.tagsMark], [7, 'moved'])
  t.strictSame(explained.splice(0), ['alice', 'bob'])
  await change(rowOf('a', { instances: 2 }))
  t.strictSame(explained.splice(0), ['alice'])
  await tick(crowd.length + 1)
  t.strictSame(explained.splice(0), ['alice'])
  for (const viewer of crowd) viewer.onClosed?.()
  await tick()
  t.strictSame(explained, ['alice'], 'the only view is always renewed')
})

t.test('a view reports a read failure, and recovers', async t => {
  const { watch, change } = start(t, [])
  const viewer = await watch('service=a')
  t.match(viewer.parts.problem, { isMissing: true })
  await change(rowOf('a'))
  t.equal(viewer.parts.problem, null)
  t.match((await watch('view=cluster')).parts.problem?.message, /^This view cannot be read/)
})

t.test('a hung leader is queried once, and viewers are notified', async t => {
  const { watch, overview } = start(t, [rowOf('a')])
  const calls = t.capture(overview, 'explain', () => new Promise(() => {}))
  const viewer = await watch('service=a')
  await tick(3)
  t.match(viewer.parts.problem?.message, 'waiting for the leader')
  t.equal(calls().length, 1)
})

t.test('viewers are limited, streams end, and the feed then goes idle', async t => {
  const { watch, listeners } = start(t, [rowOf('a')])
  const viewers = await Promise.all(Array.from({ length: VIEWERS_MAX }, () => watch()))
  await t.rejects(watch(), { code: 'WTR_TOO_MANY_WATCHERS' })
  for (const viewer of [...viewers, await watch('', 'bob')]) viewer.onClosed?.()
  const last = await watch()
  await tick(STREAM_MESSAGES + 20)
  t.strictSame([last.hasEnded, listeners.size], [true, 0])
  t.strictSame((await watch()).names, ['a'])
})

t.test('a selection equals a fresh sort after any changes', async t => {
  const step = fc.record({
    name: fc.constantFrom(...'abcdef'),
    owner: fc.constantFrom('alice', 'bob'),
    state: fc.constantFrom('idle', 'running', 'failing', undefined),
    requests: fc.nat(3),
  })
  const property = fc.property(fc.array(step, { minLength: 30 }), steps => {
    const isHers = (row: StatusRow): boolean => row.owner === 'alice'
    const index = new RowIndex()
    const selection = index.select(isHers)
    const rows = new Map<string, StatusRow>()
    return steps.every(({ name, state, ...changes }) => {
      const row = state && rowOf(name, { ...changes, state })
      if (row) rows.set(name, row)
      else rows.delete(name)
      index.apply(row ? { changed: [row], removed: [] } : { changed: [], removed: [name] })
      const wanted = [...rows.values()].filter(isHers).sort(compareRows)
      return wanted.length === selection.cells.length && wanted.every((one, at) => one === selection.cells[at]?.row)
    })
  })
  await t.resolves(fc.assert(property, { seed: 1 }))
})
