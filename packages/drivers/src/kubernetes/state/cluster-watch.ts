import { type Clock, type Logger, sleep } from '@waiter/base'
import { type PlatformOutage, Reachability } from '@waiter/schedulers/driver'
import type { ApiClient } from '../api/api-client.ts'
import { hasStatus } from '../api/api-error.ts'
import { ListAndWatch, type ListAndWatchOptions } from '../api/list-and-watch.ts'
import type { KubeObject, Pod, ReplicaSet } from '../api/objects.ts'
import { ALL_NAMESPACES, collectionPath, type Resource } from '../api/paths.ts'
import { type AccessPolicy, listWatchedNamespaces } from '../spec/access.ts'
import { LABELS, labelValue } from '../spec/names.ts'
import type { Times } from '../times.ts'
import type { ClusterCache } from './cluster-cache.ts'

export interface ClusterWatchOptions {
  readonly api: ApiClient
  readonly cache: ClusterCache
  readonly policy: AccessPolicy
  readonly clusterName: string
  readonly platform: string
  readonly times: Times
  readonly clock: Clock
  readonly signal: AbortSignal
  readonly log: Logger
  /** Makes a cheap API call to check that the API server is available. */
  heartbeat(): Promise<void>
  /** Called when every watched namespace has been listed. */
  onListed(): void
}

interface Feed {
  readonly resource: Resource
  readonly scope: string
  readonly watch: ListAndWatch<KubeObject>
  isListed: boolean
  problem: Error | null
}

/** Keeps the cache up to date, and tracks whether the API server is available. */
export class ClusterWatch {
  readonly #options: ClusterWatchOptions
  readonly #reachability: Reachability
  readonly #feeds: Feed[] = []
  #heartbeatProblem: Error | null = null

  constructor(options: ClusterWatchOptions) {
    const { cache, policy } = options
    this.#options = options
    this.#reachability = new Reachability(options)
    for (const scope of listWatchedNamespaces(policy)) {
      this.#add<ReplicaSet>('replicasets', scope, {
        onChange: (object, listedAtMs) => cache.changeSet(object, listedAtMs),
        onDeleted: uid => cache.removeSet(uid),
        onListed: listedAtMs => cache.pruneSets(scope, listedAtMs),
      })
      this.#add<Pod>('pods', scope, {
        onChange: object => cache.changePod(object),
        onDeleted: uid => cache.removePod(uid),
        onListed: listedAtMs => cache.prunePods(scope, listedAtMs),
      })
    }
  }

  get outage(): PlatformOutage | null {
    return this.#reachability.outage
  }

  start(): void {
    for (const { watch } of this.#feeds) void watch.run(this.#options.signal)
    void this.#beat()
  }

  /** Call this before writing to Kubernetes. If no watch event follows the write, the watch is reopened as stalled. */
  expectEvent(resource: Resource, namespace: string): void {
    for (const feed of this.#feedsOf(namespace)) if (feed.resource === resource) feed.watch.expectEvent()
  }

  /** @throws ApiError if Waiter may not watch the namespace, because it would not see its pods there */
  assertWatched(namespace: string): void {
    for (const { problem } of this.#feedsOf(namespace)) if (hasStatus(problem, 403)) throw problem
  }

  #feedsOf(namespace: string): readonly Feed[] {
    return this.#feeds.filter(({ scope }) => scope === namespace || scope === ALL_NAMESPACES)
  }

  #add<T extends KubeObject>(
    resource: Resource,
    scope: string,
    listener: Pick<ListAndWatchOptions<T>, 'onChange' | 'onDeleted' | 'onListed'>,
  ): void {
    const { clusterName, log } = this.#options
    const watch = new ListAndWatch<T>({
      ...this.#options,
      ...listener,
      path: collectionPath(resource, scope),
      labelSelector: `${LABELS.cluster}=${labelValue(clusterName)}`,
      onListed: listedAtMs => {
        listener.onListed(listedAtMs)
        feed.isListed = true
        this.#review()
      },
      onProblem: problem => {
        const wasSkipped = this.#isSkipped(feed)
        feed.problem = problem
        if (!wasSkipped && this.#isSkipped(feed))
          log.warn({ err: problem, namespace: scope }, 'cannot watch a namespace; services cannot start there')
        this.#review()
      },
    })
    const feed: Feed = { resource, scope, watch, isListed: false, problem: null }
    this.#feeds.push(feed)
  }

  /**
   * Whether to ignore a failed watch because Waiter may not read that namespace (403). A missing RoleBinding in one
   * team's namespace must not stop the services of the others.
   */
  #isSkipped({ scope, problem }: Feed): boolean {
    return scope !== ALL_NAMESPACES && scope !== this.#options.policy.namespace && hasStatus(problem, 403)
  }

  #review(): void {
    const feeds = this.#feeds.filter(feed => !this.#isSkipped(feed))
    const problem = this.#heartbeatProblem ?? feeds.find(feed => feed.problem !== null)?.problem
    if (problem) this.#reachability.failed(problem.message)
    else this.#reachability.succeeded()
    if (feeds.every(feed => feed.isListed)) this.#options.onListed()
  }

  async #beat(): Promise<void> {
    const { heartbeat, clock, times, signal } = this.#options
    while (!signal.aborted) {
      const problem = await heartbeat().then(
        () => null,
        (error: Error) => error,
      )
      if (signal.aborted) return
      // List again after an outage: the watches may be stuck on the old server, and the new one may have been restored
      // from a backup.
      if (problem === null && this.#heartbeatProblem !== null) for (const { watch } of this.#feeds) watch.listAgain()
      this.#heartbeatProblem = problem
      this.#review()
      await sleep(clock, times.heartbeatMs, signal)
    }
  }
}
