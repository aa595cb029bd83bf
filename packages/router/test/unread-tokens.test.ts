import { silentLogger } from '@waiter/base'
import { summarizeToken } from '@waiter/services'
import { createMemoryStore, type KeyValueStore } from '@waiter/store'
import t, { type Test } from 'tap'
import { TokenReplica } from '../src/tokens/token-replica.ts'

const TOKENS = {
  Shop: { owner: 'bob', cmd: 'größe' },
  'a.example.com': { owner: 'ann', editor: 'bob' },
  broken: null,
  gone: { owner: 'ann', deleted: true },
  listed: { owner: 'ann', hosts: ['www.example.com/app'] },
  managed: { owner: 'ann', 'kubernetes-object': {} },
  on: { owner: 'ann', previous: { 'always-on': true } },
  shop: { owner: 'ann' },
  timed: { owner: 'ann', schedule: [{}] },
}

async function load(t: Test, store: KeyValueStore, reportsDomains = false): Promise<TokenReplica> {
  for (const [name, token] of Object.entries(TOKENS))
    await store.compareAndSet(`tokens/${name}`, 0, JSON.stringify(token))
  const tokens = Object.assign(new TokenReplica(store, silentLogger), { reportsDomains })
  void tokens.run()
  t.teardown(() => tokens.stop())
  await tokens.ready
  return tokens
}

t.test('a replica that leaves tokens unread answers like one that has parsed them all', async t => {
  const lazy = await load(t, createMemoryStore({ summarize: summarizeToken }))
  t.strictSame(lazy.unreadNames(), ['Shop', 'a.example.com', 'listed', 'shop'])
  const ask = (tokens: TokenReplica) => [
    tokens.size,
    tokens.usageOf('bob'),
    tokens.findRoutes('www.example.com'),
    [...tokens.nameCollisions()],
    tokens.findByHost('A.example.com')?.editor,
    tokens.learn('listed', undefined, 99),
    tokens.findRoutes('www.example.com'),
    tokens.usageOf('ann'),
    Object.fromEntries(tokens.records()),
  ]
  t.strictSame(ask(lazy), ask(await load(t, createMemoryStore())))
})

t.test('tokens with domains are read if certificates need them', async t => {
  const tokens = await load(t, createMemoryStore({ summarize: summarizeToken }), true)
  t.strictSame(tokens.unreadNames(), ['Shop', 'shop'])
})
