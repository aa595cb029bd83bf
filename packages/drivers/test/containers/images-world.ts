// Hosts with `HostImages`, an engine and a registry in memory. The tests in test/containers use the real ones.
import { hash } from 'node:crypto'
import { EventEmitter, on } from 'node:events'
import { silentLogger } from '@waiter/base'
import type { InstanceRecord, SchedulerEvent } from '@waiter/schedulers'
import type { ServiceDefinition } from '@waiter/services'
import type { RegistryLogin } from '@waiter/services/images'
import { VirtualClock } from '@waiter/testkit/clock'
import type { Test } from 'tap'
import type { EngineCall, EngineClient } from '../../src/containers/api/engine-client.ts'
import { readEngineError } from '../../src/containers/api/engine-error.ts'
import { HostImages, type HostImagesOptions } from '../../src/containers/images/host-images.ts'
import type { ImageStore } from '../../src/containers/images/image-store.ts'

export const idOf = (content: string): string => `sha256:${hash('sha256', `id of ${content}`)}`
export const digestOf = (content: string): string => `sha256:${hash('sha256', content)}`

export function define(id: string, image: string, owner = 'alice'): ServiceDefinition {
  return { id, core: {}, effective: { image, 'run-as-user': owner } } as ServiceDefinition
}

function createStore() {
  const entries = new Map<string, { key: string; value: string; version: number }>()
  let version = 0
  const state = { calls: 0, isDown: false }
  const enter = (): void => {
    state.calls += 1
    if (state.isDown) throw new Error('no leader')
  }
  const store: ImageStore = {
    peek: key => entries.get(key)?.value,
    get: async key => {
      enter()
      return entries.get(key)
    },
    list: async function* (prefix) {
      enter()
      yield* [...entries.values()].filter(({ key }) => key.startsWith(prefix))
    },
    compareAndSet: async (key, expected, value) => {
      enter()
      if ((entries.get(key)?.version ?? 0) !== expected) return { kind: 'conflict', current: entries.get(key) }
      version += 1
      if (value === undefined) entries.delete(key)
      else entries.set(key, { key, value, version })
      return { kind: 'written', version }
    },
  }
  return Object.assign(state, store)
}

interface Registry {
  /** The content of each tag. All content that a tag has ever had can be pulled by its digest. */
  readonly tags: Map<string, string>
  readonly digests: Map<string, string>
  readonly pulls: string[]
  /** Pulls wait for this in the middle of the download. */
  gate: Promise<void> | undefined
}

function createEngine(registry: Registry) {
  /** The id of each name. An image exists while it has a name. */
  const names = new Map<string, string>()
  const calls: string[] = []
  const describe = (Id: string) => ({ Id, RepoTags: [...names.keys()].filter(name => names.get(name) === Id) })
  const json = async ({ method, path, query }: EngineCall) => {
    calls.push(`${method} ${path}`)
    if (path === '/info') return { DockerRootDir: '/engine' }
    if (path === '/images/json') return [...new Set(names.values())].map(describe)
    const name = path.replace(/^\/images\/|\/(json|tag)$/g, '')
    if (method === 'POST') return void names.set(`${query?.['repo']}:${query?.['tag']}`, name)
    if (!names.has(name)) throw readEngineError(path, 404, 'no such image')
    return method === 'GET' ? describe(names.get(name)!) : void names.delete(name)
  }
  async function* lines({ query, signal }: EngineCall) {
    const name = `${query?.['fromImage']}${String(query?.['tag']).includes(':') ? '@' : ':'}${query?.['tag']}`
    const content = registry.tags.get(name) ?? registry.digests.get(name)
    registry.pulls.push(name)
    if (content === undefined) return yield { error: 'manifest unknown' }
    yield { id: 'layer', status: 'Downloading', progressDetail: { current: 1024, total: 4096 } }
    await Promise.race([registry.gate, new Promise(resolve => signal?.addEventListener('abort', resolve))])
    signal?.throwIfAborted()
    names.set(name, idOf(content))
    yield { status: `Digest: ${digestOf(content)}` }
  }
  return { names, calls, client: { json, lines, version: async () => ({ kind: 'podman' }) } as unknown as EngineClient }
}

export function createWorld(t: Test) {
  const clock = new VirtualClock()
  const store = createStore()
  const registry: Registry = { tags: new Map(), digests: new Map(), pulls: [], gate: undefined }
  const logins = new Map<string, RegistryLogin>()
  const end = new AbortController()
  t.teardown(() => end.abort())
  const push = (name: string, content: string): void => {
    registry.tags.set(name, content)
    registry.digests.set(`${name.replace(/:\w+$/, '')}@${digestOf(content)}`, content)
  }
  const addHost = (hostId: string, changes: Partial<HostImagesOptions> = {}, engine = createEngine(registry)) => {
    const images = new HostImages({
      engine: { client: engine.client, ownerId: hostId },
      hostId,
      store,
      findLogin: owner => logins.get(owner),
      localImages: [],
      pullMsMax: 60_000,
      imageBytesMax: 1_000_000,
      unusedMs: 100_000,
      measureDisk: async () => ({ bsize: 1, blocks: 1e12, bavail: 1e12 }),
      tokensKnown: async () => undefined,
      signal: end.signal,
      clock,
      log: silentLogger,
      ...changes,
    })
    const events = new EventEmitter()
    const received = on(events, 'event', { signal: end.signal })
    void images.follow({
      watch: async function* () {
        for await (const [event] of received) yield event as SchedulerEvent
      },
    })
    const start = async (definition: ServiceDefinition) => {
      const { image, extra = {} } = await images.startStep.prepare({ definition, identity: null })
      const become = async (state: InstanceRecord['state']): Promise<void> => {
        events.emit('event', { kind: 'service', definition, requested: 1 })
        events.emit('event', {
          kind: 'instance',
          instance: { serviceId: definition.id, state, healthyAtMs: null, extra },
        })
        events.emit('event', { kind: 'service-removed', serviceId: definition.id })
        await clock.settle()
      }
      return { image, become }
    }
    /** Writes a token with these versions, newest first. */
    const write = (token: string, ...definitions: ServiceDefinition[]): Promise<void> => {
      const versions = definitions.map(({ id, effective }) => ({
        serviceId: id,
        pinId: id,
        owner: effective['run-as-user'],
        image: effective.image!,
      }))
      images.setToken(token, versions[0] && { latest: versions[0], versions, hasVariants: false })
      return clock.settle()
    }
    const reported = () => JSON.parse(store.peek(`image-pulls/${hostId}`) ?? '{}').pulls
    return { images, engine, start, write, reported }
  }
  return { clock, store, registry, logins, push, addHost }
}
