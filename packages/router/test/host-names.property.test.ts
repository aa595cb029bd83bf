import { createPrng, silentLogger } from '@waiter/base'
import {
  createServicesConfig,
  createSimpleEntitlements,
  hostKey,
  STORE_PREFIXES,
  type TokenRecord,
} from '@waiter/services'
import { createMemoryStore, type KeyValueStore } from '@waiter/store'
import t from 'tap'
import { TokenService } from '../../api/src/writers/token-service.ts'
import { TokenReplica } from '../src/tokens/token-replica.ts'
import { DescriptorCache } from '../src/versions/descriptor-cache.ts'
import { headOf } from './support/fake-exchange.ts'
import { createVersions } from './support/versions.ts'

const SEEDS = 24
const STEPS = 60
const USERS = ['alice', 'bob', 'carol'] as const
const NAMES = [
  'shop',
  'Shop',
  'SHOP',
  'shop.',
  'SHOP.',
  'shop.localhost',
  'Shop.Localhost',
  'blog',
  'Blog',
  'blog.localhost',
]
const HOSTS = [
  ...NAMES,
  'sHOP',
  'shop.localhost.',
  'SHOP.LOCALHOST:9091',
  'shop:9091',
  'BLOG',
  'blog.',
  'bLOG.localhost',
]

const services = createServicesConfig()
const entitlements = createSimpleEntitlements(['root'])

/** What a router has that decides which service answers. Its watch tells it something when the test says so. */
class RouterOfNames {
  readonly replica: TokenReplica
  readonly tokens: TokenService
  readonly #cache: DescriptorCache
  readonly #store: KeyValueStore

  constructor(store: KeyValueStore) {
    this.#store = store
    this.replica = new TokenReplica(store, silentLogger)
    this.tokens = new TokenService({ store, replica: this.replica, services, entitlements })
    this.#cache = new DescriptorCache({
      config: services,
      tokens: this.replica,
      entitlements,
      isOneUser: false,
      versions: createVersions(entitlements).versions,
      findOverrides: () => undefined,
      findServiceDescription: () => undefined,
    })
  }

  async hear(): Promise<void> {
    for await (const { key, value, version } of this.#store.list(STORE_PREFIXES.tokens))
      this.replica.learn(key.slice(STORE_PREFIXES.tokens.length), value, version)
  }

  /** The service and its owner. */
  ask(host: string, principal: string): { readonly id: string; readonly owner: string } | undefined {
    const found = this.#cache.select(headOf({ headers: { host } }), undefined).resolveFor({ principal })
    return found.ok ? { id: found.value.serviceId, owner: `${found.value.core['run-as-user']}` } : undefined
  }
}

const describe = (owner: string, version: string) => ({
  cmd: 'serve',
  cpus: 1,
  mem: 1,
  version,
  'run-as-user': owner,
  'permitted-user': '*',
})

/** Tokens from before names were refused: several owners may have one. */
async function addFormerTokens(store: KeyValueStore, below: (bound: number) => number): Promise<void> {
  for (const name of NAMES) {
    if (below(3) > 0) continue
    const owner = USERS[below(USERS.length)]!
    const record: TokenRecord = {
      ...describe(owner, `former-${name}`),
      owner,
      cluster: 'waiter',
      root: 'waiter',
      'last-update-time': 1,
      'last-update-user': owner,
    }
    await store.compareAndSet(STORE_PREFIXES.tokens + name, 0, JSON.stringify(record))
  }
}

t.test('no user can change which service handles the host name of another owner', async t => {
  const outcomes = { written: 0, refused: 0 }
  for (let seed = 1; seed <= SEEDS; seed++) {
    const { below } = createPrng(seed)
    const pick = <Item>(items: readonly Item[]): Item => items[below(items.length)]!
    const store = createMemoryStore()
    const hasFormerTokens = seed % 2 === 0
    if (hasFormerTokens) await addFormerTokens(store, below)
    const routers = [new RouterOfNames(store), new RouterOfNames(store)]
    for (const router of routers) await router.hear()
    const change = async (step: number, user: string, token: string): Promise<void> => {
      const { tokens } = pick(routers)
      const about = { token, host: 'localhost', requester: user, nowMs: step }
      const done =
        below(4) === 0
          ? tokens.delete({ ...about, isHardDelete: false })
          : tokens.post({ ...about, body: describe(user, `${user}-${step}`) })
      await done.then(
        () => outcomes.written++,
        () => outcomes.refused++,
      )
    }
    for (let step = 0; step < STEPS; step++) {
      const before = HOSTS.map(host => routers[0]!.ask(host, 'dave'))
      // Two at the same time, at routers that may not know of each other's writes.
      const changes = [1, 2].map(() => ({ user: pick(USERS), token: pick(NAMES) }))
      await Promise.all(changes.map(({ user, token }) => change(step, user, token)))
      for (let request = 0; request < 5; request++) pick(routers).ask(pick(HOSTS), pick(USERS))
      for (const router of routers) await router.hear()
      for (const [at, host] of HOSTS.entries()) {
        const owner = before[at]?.owner
        const isOwners = changes.some(
          ({ user, token }) => user === owner && hostKey(token) === hostKey(host.split(':')[0]!),
        )
        if (owner === undefined || isOwners) continue
        for (const router of routers)
          if (router.ask(host, 'dave')?.id !== before[at]?.id)
            return t.fail(`seed ${seed}, step ${step}: ${host} was ${owner}'s`, { changes })
      }
      if (!hasFormerTokens && [...routers[0]!.replica.nameCollisions()].length > 0)
        return t.fail(`seed ${seed}, step ${step}: one name, two owners`, { changes })
    }
  }
  t.ok(outcomes.written > 500 && outcomes.refused > 500, JSON.stringify(outcomes))
})
