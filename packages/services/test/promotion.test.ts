import { findReplaced, planPromotion, setTag, type TagWish, type TokenRecord, tagsOf } from '@waiter/services'
import t from 'tap'
import { complete, config, posted } from './fixtures.ts'

let nowMs = 1_800_000_000_000
const code = (n: number) => ({ release: `sha256:${String(n).repeat(64)}`, version: String(n) })
const BASE = { ...complete, ...code(1), env: { DB: 'first', OLD: 'on' } }
const DATA = { 'data-directory': true, 'single-instance': false }

/** Writes the token with these keys in place of those of `BASE`. */
function write(existing: TokenRecord | undefined, keys: object): TokenRecord {
  return posted({ token: 'shop', existing, body: { ...BASE, ...keys } as never, nowMs: ++nowMs }).record
}

function tag(record: TokenRecord, wish: TagWish): TokenRecord {
  const present = { token: 'shop', record, rollout: undefined, config }
  const tagged = setTag(wish, { ...present, user: 'alice', nowMs: ++nowMs, findHostHolder: () => undefined })
  if (!tagged.ok) throw new Error(tagged.error.message)
  return tagged.value
}

function withTrial(keys: object): TokenRecord {
  const shop = write(undefined, {})
  return tag(shop, { name: 'next', trial: write(shop, { ...code(2), ...keys }) })
}

function promote(shop: TokenRecord, name = 'next') {
  const found = tagsOf(shop).find(one => one.name === name)!
  const { owner: _, ...body } = planPromotion(found.write, shop, findReplaced(found, shop))
  return body
}

t.test("a promotion takes the trial's code and changes, and undoes nothing that has changed since", async t => {
  const split = { 'traffic-split': { percent: 10 } }
  for (const [what, trial, since, expected] of [
    ['nothing has changed', { mem: 512, env: { NEW: 'on' } }, {}, { mem: 512, env: { NEW: 'on' } }],
    ['a new key', { mem: 512 }, { 'max-instances': 3 }, { mem: 512, 'max-instances': 3 }],
    [
      'each variable counts by itself',
      { env: { ...BASE.env, NEW: 'on' } },
      { env: { DB: 'second' } },
      { env: { DB: 'second', NEW: 'on' } },
    ],
    ['the later of two changes', { mem: 512 }, { mem: 1024 }, { mem: 1024 }],
    ['a key that only the trial removes', { env: {} }, { env: { ...BASE.env, DB: 'b' } }, { env: { DB: 'b' } }],
    ['a changed command', {}, { cmd: 'serve --fast' }, { cmd: 'serve --fast' }],
    ["the trial's command", { cmd: 'new' }, { cmd: 'serve --fast' }, { cmd: 'new' }],
    [
      'other code takes its command and its migrations away',
      {},
      { ...code(3), cmd: 'other', mem: 1024, metadata: { migrations: 'c' } },
      { mem: 1024 },
    ],
    ['a traffic split', {}, split, split],
    [
      'kept paths of both',
      { ...DATA, keep: ['a'], 'automatic-keys': { keep: ['a'], ...DATA } },
      { ...DATA, keep: ['b'], 'automatic-keys': {} },
      { ...DATA, keep: ['b', 'a'], 'automatic-keys': {} },
    ],
  ] as const)
    t.strictSame(promote(write(withTrial(trial), since)), { ...BASE, ...code(2), ...expected }, what)
})

t.test('a promotion knows what has changed however the tag came about', async t => {
  const moved = { env: { DB: 'second' } }
  const expected = { ...BASE, ...code(2), mem: 512, ...moved }
  const shop = write(withTrial({ mem: 512 }), moved)
  t.strictSame(promote(tag(shop, { name: 'beta', version: 'next' }), 'beta'), expected, 'a second tag')
  t.strictSame(promote(tag(shop, { name: 'next', isOpen: true })), expected, 'an opened tag')
  const promoted = write(withTrial({ mem: 512 }), { ...code(2), mem: 512 })
  t.strictSame(promote(write(promoted, { ...code(2), mem: 512, ...moved })), expected, 'a repeated promotion')
  const live = tagsOf(shop).map(({ replaced: _, ...stored }) => stored)
  t.strictSame(promote({ ...shop, 'version-tags': { live, ended: [] } }), expected, 'a trial of release 0.6.0')
  const earlier = write(tag(write(undefined, {}), { name: 'v1' }), moved)
  t.strictSame(promote(earlier, 'v1'), BASE, 'a version that the token has had returns whole')
})
