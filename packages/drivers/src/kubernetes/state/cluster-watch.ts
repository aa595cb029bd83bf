import { alignPause, sleep } from '@waiter/base'
import { type PlatformOutage, Reachability } from '@waiter/schedulers/driver'
import { hasStatus } from '../api/api-error.ts'
import { ListAndWatch, type ListAndWatchOptions } from '../api/list-and-watch.ts'
import type { KubeObject, Pod, ReplicaSet } from '../api/objects.ts'
import { ALL_NAMESPACES, collectionPath, type Resource } from '../api/paths.ts'
import type { PolicyContext } from '../context.ts'
import { listWatchedNamespaces } from '../spec/access.ts'
import { LABELS, labelValue } from '../spec/names.ts'
import type { ClusterCache } from './cluster-cache.ts'

export interface ClusterWatchOptions extends PolicyContext {
  readonly cache: ClusterCache
  readonly clusterName: string
  /** Makes a cheap API call to check that the API server is available. */
  heartbeat(): Promise<void>
  /** Called when every watched namespace has been listed. */
  onListed(): void
}

interface Feed {
  readonly resource: Resource
  readonly scope: string
  readonly watch: ListAndWatch<KubeObject>
  readonly stop: AbortController
  isListed: boolean
  problem: Error | null
}

/** Keeps the cache up to date, and tracks whether the API server is available. */
export class ClusterWatch {
  readonly #options: ClusterWatchOptions
  readonly #reachability: Reachability
  #feeds: Feed[] = []
  #heartbeatProblem: Error | null = null

  constructor(options: ClusterWatchOptions) {
    this.#options = options
    this.#reachability = new Reachability(options)
  }

  get outage(): PlatformOutage | null {
    return this.#reachability.outage
  }

  get isFailing(): boolean {
    return this.#reachability.isFailing
  }

  start(): void {
    this.#follow()
    this.#options.policy.onChange(() => {
      this.#follow()
      this.#review()
    })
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

  /** Watches the namespaces that the policy names now, and no others. */
  #follow(): void {
    const { cache, policy } = this.#options
    const scopes = listWatchedNamespaces(policy.get())
    for (const { scope, stop, watch } of this.#feeds) {
      // A new list adopts the ReplicaSets that the policy now allows.
      if (scopes.includes(scope)) watch.listAgain()
      else stop.abort()
    }
    this.#feeds = this.#feeds.filter(({ scope }) => scopes.includes(scope))
    cache.forgetDenied(scopes)
    const watched = new Set(this.#feeds.map(({ scope }) => scope))
    for (const scope of scopes.filter(scope => !watched.has(scope))) {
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

  #feedsOf(namespace: string): readonly Feed[] {
    return this.#feeds.filter(({ scope }) => scope === namespace || scope === ALL_NAMESPACES)
  }

  #add<T extends KubeObject>(
    resource: Resource,
    scope: string,
    listener: Pick<ListAndWatchOptions<T>, 'onChange' | 'onDeleted' | 'onListed'>,
  ): void {
    const { clusterName, signal, log } = this.#options
    const stop = new AbortController()
    const watch = new ListAndWatch<T>({
      ...this.#options,
      ...listener,
      path: collectionPath(resource, scope),
      labelSelector: `${LABELS.cluster}=${labelValue(clusterName)}`,
      onChange: (object, listedAtMs) => {
        // A list that was under way when the watch stopped must not bring the namespace's objects back.
        if (!stop.signal.aborted) listener.onChange(object, listedAtMs)
      },
      onListed: listedAtMs => {
        if (stop.signal.aborted) return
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
    const feed: Feed = { resource, scope, watch, stop, isListed: false, problem: null }
    this.#feeds.push(feed)
    void watch.run(AbortSignal.any([signal, stop.signal]))
  }

  /**
   * Whether to ignore a failed watch because Waiter may not read that namespace (403). A missing RoleBinding in one
   * team's namespace must not stop the services of the others.
   */
  #isSkipped({ scope, problem }: Feed): boolean {
    return scope !== ALL_NAMESPACES && scope !== this.#options.policy.get().namespace && hasStatus(problem, 403)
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
      await sleep(clock, alignPause(clock, times.heartbeatMs), signal)
    }
  }
}
