import { PassThrough } from 'node:stream'
import { recoverStepRuns } from '@waiter/applications'
import { WaiterError } from '@waiter/base'
import {
  createServicesConfig,
  listVersions,
  objectOfToken,
  type ServicesConfig,
  type StepRun,
  type TokenRecord,
  tagsOf,
} from '@waiter/services'
import { computeStanding, type ServiceStatus } from '@waiter/status'
import { createTestLogger } from '@waiter/testkit'
import { VirtualClock } from '@waiter/testkit/clock'
import type { ApiClient, Query } from '../../src/kubernetes/api/api-client.ts'
import { ApiError } from '../../src/kubernetes/api/api-error.ts'
import type { WaiterToken } from '../../src/kubernetes/objects/object-api.ts'
import { ObjectReconciler } from '../../src/kubernetes/objects/object-reconciler.ts'
import type { ObjectTokens } from '../../src/kubernetes/objects/object-tokens.ts'
import { CurrentPolicy } from '../../src/kubernetes/spec/current-policy.ts'
import { TIMES } from '../../src/kubernetes/times.ts'

export const config: ServicesConfig = createServicesConfig({
  platforms: ['pods'],
  platformKinds: { pods: 'kubernetes' } as const,
  hasSharedNamespaces: true,
  routerService: { name: 'waiter', namespace: 'waiter', domain: 'cluster.local', port: 80, tokenNamespace: 'names' },
})

/** The objects of the namespace `team` and a store of tokens, in memory and in virtual time. */
export class ObjectWorld implements Disposable {
  readonly clock = new VirtualClock()
  readonly log = createTestLogger()
  readonly objects = new Map<string, WaiterToken>()
  readonly tokens = new Map<string, TokenRecord>()
  /** The HTTP status with which lists and watches fail. */
  failure: number | undefined
  definition: 'intact' | 'terminating' | 'missing' = 'intact'
  isWatchStalled = false
  members: { nodeId: string; release: string }[] = []
  /** The healthy instances of every service. */
  instances = 0
  statusWrites = 0
  /** True while the latest version of every token is withdrawn because it did not start. */
  isWithdrawnAtStart = false
  retries = 0
  starts = 0
  /** The stored runs of release steps. The key of a step is its image. */
  runs: readonly StepRun[] = []
  readonly events: string[] = []
  /** What the leader has kept of ended pods. */
  output = ''
  /** True if the definition is that of an earlier release, which has no field `output`. */
  dropsOutput = false
  shortNameHolder: string | undefined
  readonly hostHolders = new Map<string, string>()
  /** The number of tags that fit the quota. */
  tagsMax = Number.POSITIVE_INFINITY
  /** Undefined without a selector of namespaces. */
  isNamespaceGone: (() => Promise<boolean>) | undefined
  #version = 0
  #namespaces = ['team']
  #onPolicy = (): void => undefined
  #end = new AbortController()
  readonly #watches = new Set<PassThrough>()

  /** Starts a new leader, and ends the previous one. */
  lead(): void {
    this.#end.abort()
    this.#end = new AbortController()
    const { signal } = this.#end
    const lists = () => ({ access: [], objectNamespaces: this.#namespaces })
    const source = {
      get current() {
        return lists()
      },
      onChange: (listener: () => void) => {
        this.#onPolicy = listener
      },
    }
    const configured = { namespace: 'services', access: [], objectNamespaces: [], servicesConfig: config }
    const policy = new CurrentPolicy(configured, source, signal)
    const { clock, log, isNamespaceGone } = this
    const parts = { api: this.createApi(), tokens: this.#createTokens(), isNamespaceGone, policy, clock, log, signal }
    void new ObjectReconciler({ ...parts, platform: 'pods', readOutput: () => this.output, times: TIMES }).run()
  }

  [Symbol.dispose](): void {
    this.#end.abort()
  }

  list(namespaces: string[]): void {
    this.#namespaces = namespaces
    this.#onPolicy()
  }

  put(name: string, spec: object): void {
    const known = this.objects.get(name)
    const { uid = `uid-${this.#version}`, generation = 0 } = known?.metadata ?? {}
    this.#tell('MODIFIED', { ...known, spec, metadata: { name, uid, generation: generation + 1, resourceVersion: '' } })
  }

  annotate(name: string, annotations: Record<string, string>): void {
    const known = this.objects.get(name)!
    this.#tell('MODIFIED', { ...known, metadata: { ...known.metadata, annotations } })
  }

  remove(name: string): void {
    this.#tell('DELETED', this.objects.get(name)!)
  }

  reasonOf(name: string): string | undefined {
    return this.objects.get(name)?.status?.conditions?.[0]?.reason
  }

  #tell(type: 'MODIFIED' | 'DELETED', changed: WaiterToken): WaiterToken {
    const object = { ...changed, metadata: { ...changed.metadata, resourceVersion: String(++this.#version) } }
    if (type === 'DELETED') this.objects.delete(object.metadata.name)
    else this.objects.set(object.metadata.name, object)
    if (!this.isWatchStalled) for (const watch of this.#watches) watch.write(`${JSON.stringify({ type, object })}\n`)
    return object
  }

  createApi(): ApiClient {
    const failWith = (httpStatus: number | undefined): void => {
      if (httpStatus !== undefined) throw new ApiError('It fails.', { httpStatus })
    }
    const get = async (path: string, { fieldSelector }: Query = {}): Promise<object> => {
      failWith(this.definition === 'missing' ? 404 : undefined)
      if (!path.includes('/namespaces/'))
        return { resources: [{ name: 'waitertokens', verbs: this.definition === 'intact' ? ['create'] : ['list'] }] }
      failWith(this.failure)
      const name = fieldSelector?.toString().replace('metadata.name=', '')
      const items = name === undefined ? [...this.objects.values()] : [this.objects.get(name) ?? []].flat()
      return { metadata: { resourceVersion: String(this.#version) }, items }
    }
    const open = async (_path: string, _query: Query, signal: AbortSignal): Promise<PassThrough> => {
      failWith(this.failure)
      signal.throwIfAborted()
      const watch = new PassThrough()
      this.#watches.add(watch)
      signal.addEventListener('abort', () => this.#watches.delete(watch.end()))
      return watch
    }
    const patch = async (path: string, { metadata, status }: Required<WaiterToken>): Promise<WaiterToken> => {
      const known = this.objects.get(path.split('/').at(-2)!)
      failWith(known?.metadata.resourceVersion === metadata.resourceVersion ? undefined : 409)
      this.statusWrites += 1
      const kept = Object.entries(status).filter(
        ([key, value]) => value !== null && !(this.dropsOutput && key === 'output'),
      )
      return this.#tell('MODIFIED', { ...known!, status: Object.fromEntries(kept) })
    }
    const create = async (_path: string, { type, reason }: Record<string, string>) =>
      this.events.push(`${type} ${reason}`)
    return { get, open, patch, create } as unknown as ApiClient
  }

  #createTokens(): ObjectTokens {
    const { tokens, clock } = this
    const listManaged = (): string[] => [...tokens.keys()].filter(token => objectOfToken(token, tokens.get(token)))
    return {
      find: token => tokens.get(token),
      findShortNameHolder: () => this.shortNameHolder,
      listManaged,
      takeChanged: () => (this.instances > 0 ? listManaged() : []),
      listMembers: () => this.members,
      standingOf: token => {
        const record = tokens.get(token)!
        const versions = listVersions(record, undefined, { token, config, requester: undefined })
        const service = { id: versions[0]?.serviceId, state: 'running', healthy: this.instances, successions: [] }
        const services = this.instances > 0 ? [service as unknown as ServiceStatus] : []
        const rest = { rollout: undefined, findSuspension: () => undefined, config, nowMs: clock.wallMs() }
        const { isWithdrawnAtStart } = this
        return {
          ...computeStanding({ token, record, versions, services, ...rest }),
          isWithdrawnAtStart,
          withdrawnAtMs: 1_500,
        }
      },
      retry: async (_standing, confirm) => {
        await confirm()
        this.isWithdrawnAtStart = false
        this.retries += 1
      },
      write: async ({ token, uid, body }, confirm) => {
        await confirm()
        const system = { cluster: 'waiter', 'kubernetes-object': uid, 'last-update-time': clock.wallMs() }
        const { 'version-tags': tags, previous: _, ...previous } = tokens.get(token) ?? ({} as TokenRecord)
        // The history has room for one earlier write.
        const kept = tokens.has(token) && { previous, ...(tags && { 'version-tags': tags }) }
        tokens.set(token, { ...body, ...system, ...kept } as TokenRecord)
      },
      delete: async ({ token }, confirm) => {
        await confirm()
        tokens.delete(token)
      },
      start: () => {
        this.starts += 1
      },
      retryStep: async (_standing, retried) => {
        this.runs = this.runs.map(run => (run === retried ? { ...run, state: 'dismissed' } : run))
        this.retries += 1
      },
      tags: {
        findRollout: () => undefined,
        findHostHolder: host => this.hostHolders.get(host),
        change: async (token, change, confirm) => {
          const record = change(tokens.get(token)!)
          if (record === undefined) return
          if (tagsOf(record).length > this.tagsMax)
            throw new WaiterError('The quota is full.', { code: 'WTR_OWNER_FULL', status: 403 })
          await confirm()
          tokens.set(token, record)
        },
      },
      steps: {
        find: ({ record }) => ({ key: record['release-cmd'] && record.image, runs: this.runs }),
        isLost: (_token, run) => recoverStepRuns({ runs: this.runs }, [run]) !== undefined,
        recover: async (_token, listed) => {
          this.runs = recoverStepRuns({ runs: this.runs }, listed)?.runs ?? this.runs
        },
        readOutput: async () => Buffer.from('no such table'),
      },
    }
  }
}
