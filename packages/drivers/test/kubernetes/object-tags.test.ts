import { tagsOf } from '@waiter/services'
import t from 'tap'
import { ObjectWorld } from './object-world.ts'

const V1 = { name: 'v1', version: '1' }
const RETRY_MS = 25_000

/** An object whose token has room for one earlier write. */
class Shop extends ObjectWorld {
  async apply(version: string, tags?: unknown, more: object = {}): Promise<void> {
    const isNew = !this.objects.has('shop')
    this.put('shop', { image: 'shop:1', version, hosts: ['shop.example.com'], tags, ...more })
    if (isNew) this.lead()
    await this.clock.advance(1_000)
  }

  get record() {
    return this.tokens.get('shop.team')!
  }

  get status() {
    return this.objects.get('shop')!.status!
  }

  /** Returns the tags of the token, each with its version. */
  get tagged(): string {
    return tagsOf(this.record)
      .map(({ name, write }) => `${name}=${write.version}`)
      .join(' ')
  }

  get problems(): string[] {
    return this.status.tags?.flatMap(({ name, problem }) => (problem ? `${name}: ${problem}` : [])) ?? []
  }
}

t.test('a tag keeps its version beyond the history, and one without a version follows the spec', async t => {
  using shop = new Shop()
  for (const version of ['1', '2', '3', '4']) await shop.apply(version, [V1, { name: 'current' }])
  t.equal(shop.tagged, 'current=4 v1=1')
  const { id } = tagsOf(shop.record)[1]!
  t.strictSame(shop.status.tags?.[1], { ...V1, id, token: 'shop---v1.team', url: 'http://shop---v1.example.com/' })
  t.strictSame(
    tagsOf(shop.record).map(tag => tag['is-open']),
    [true, true],
  )

  const [{ record }, { statusWrites }] = [shop, shop]
  shop.lead()
  await shop.clock.advance(RETRY_MS)
  t.strictSame([shop.record === record, shop.statusWrites], [true, statusWrites], 'a new leader changes nothing')

  await shop.apply('1', [V1], { mem: 64 })
  t.strictSame(
    tagsOf(shop.record).map(tag => tag.id),
    [id],
    'a newer version with the label does not take the tag',
  )
  await shop.apply('1', [{ name: 'renamed', version: id }], { mem: 64 })
  t.strictSame(
    tagsOf(shop.record).map(tag => [tag.name, tag.id]),
    [['renamed', id]],
  )
  await shop.apply('1', undefined, { mem: 64 })
  t.strictSame([shop.tagged, shop.status.tags], ['', undefined])
})

t.test('a change of tags is no write of the token', async t => {
  using shop = new Shop()
  await shop.apply('1', undefined, { version: undefined })
  const before = shop.record
  await shop.apply('1', [{ name: 'v1', version: before.version }], { version: undefined })
  const { 'version-tags': tags, ...rest } = shop.record
  t.strictSame([rest, tags?.live.length], [before, 1])
})

t.test('a tag that cannot be set shows in the status, and blocks nothing else', async t => {
  using shop = new Shop()
  await shop.apply('1', [V1])
  shop.hostHolders.set('shop---taken.example.com', 'other')
  await shop.apply('2', [{ name: 'v1', version: '0' }, { name: 'Bad' }, { name: 'taken' }, { name: 'v2' }])
  t.strictSame([shop.tagged, shop.record.version, shop.reasonOf('shop')], ['v1=1 v2=2', '2', 'Idle'])
  t.match(shop.problems, [/^Bad: "Bad" is no tag/, /^taken: .* belongs to the token other/, /^v1: .* no version "0"/])
  t.match(shop.status.conditions?.[0]?.message, 'The tag Bad has a problem. "Bad" is no tag.')
  shop.hostHolders.clear()
  await shop.clock.advance(RETRY_MS)
  t.equal(shop.tagged, 'taken=2 v1=1 v2=2')

  await shop.apply('3', [V1], { 'single-instance': true })
  t.match(shop.problems, [/^v1: The token has single-instance/])
})

t.test('a full quota keeps no tag from being removed', async t => {
  using shop = new Shop()
  shop.tagsMax = 1
  await shop.apply('1', [V1])
  await shop.apply('1', [{ name: 'a' }, { name: 'b' }])
  t.strictSame([shop.tagged, shop.problems], ['', ['a: The quota is full.', 'b: The quota is full.']])
})

t.test('a refused spec leaves the tags', async t => {
  using shop = new Shop()
  await shop.apply('1', [V1])
  const many = Array.from({ length: 11 }, (_, n) => ({ name: `v${n}` }))
  for (const tags of ['v1', [{}], [{ name: 'v1', version: 1 }], [{ name: 'v1', open: 'no' }], [V1, V1], many]) {
    await shop.apply('2', tags)
    t.strictSame([shop.reasonOf('shop'), shop.tagged], ['InvalidSpec', 'v1=1'], JSON.stringify(tags))
  }
  await shop.apply('2', [], { image: undefined })
  t.strictSame([shop.reasonOf('shop'), shop.status.tags?.length], ['InvalidSpec', 1])
})

t.test('a leader whose watch lags does not undo the tags of a newer one', async t => {
  using shop = new Shop()
  shop.tagsMax = 0
  await shop.apply('1', [V1])
  shop.isWatchStalled = true
  shop.tagsMax = 1
  await shop.apply('1', [])
  await shop.clock.advance(RETRY_MS)
  t.equal(shop.record['version-tags'], undefined)
})
