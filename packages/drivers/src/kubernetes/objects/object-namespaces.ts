import { type LeaderStore, LeaderWriter, type Millis } from '@waiter/base'
import { STORE_PREFIXES } from '@waiter/services'
import type { NamespacesRecord } from '@waiter/services/objects'
import type { ApiClient } from '../api/api-client.ts'
import { ListAndWatch } from '../api/list-and-watch.ts'
import type { KubeObject, ObjectList } from '../api/objects.ts'
import type { PolicyContext } from '../context.ts'

const NAMESPACES_PATH = '/api/v1/namespaces'
/** Each namespace costs four watches. */
export const SELECTED_NAMESPACES_MAX = 1_000

export interface ObjectNamespacesOptions extends PolicyContext {
  /** If absent, routers and the next leader do not learn the namespaces. */
  readonly store?: LeaderStore | undefined
  /** A label selector of Kubernetes. If absent, Waiter does not list namespaces. */
  readonly namespaceSelector?: string | undefined
}

/**
 * Returns the namespaces that the previous leader had selected. A new leader begins with them, so that their services
 * keep running even if it cannot list namespaces.
 */
export async function readSelectedNamespaces(
  options: Pick<ObjectNamespacesOptions, 'store' | 'platform' | 'namespaceSelector'>,
): Promise<readonly string[]> {
  if (options.namespaceSelector === undefined) return []
  const entry = await options.store?.get(STORE_PREFIXES.objectNamespaces + options.platform)
  return entry === undefined ? [] : (JSON.parse(entry.value) as NamespacesRecord).selected
}

/** Follows the selector, and stores all namespaces of objects, whose names routers then give to nobody else. */
export function keepObjectNamespaces(options: ObjectNamespacesOptions): void {
  const { store, policy, platform, namespaceSelector, signal, log } = options
  if (namespaceSelector !== undefined) followSelector(options, namespaceSelector)
  if (store === undefined) return
  const writer = new LeaderWriter({ ...options, store, prefix: STORE_PREFIXES.objectNamespaces })
  const save = (): void => {
    const record: NamespacesRecord = { all: policy.get().objectNamespaces, selected: policy.selectedNamespaces }
    writer.put(platform, record.all.length === 0 ? undefined : JSON.stringify(record)).catch(error => {
      if (!signal.aborted) log.warn({ err: error }, 'could not store the namespaces of objects')
    })
  }
  policy.onChange(save)
  save()
}

/** Asks with a consistent list, in which a namespace that is missing differs from a call that has failed. */
export async function isNamespaceGone(api: ApiClient, name: string): Promise<boolean> {
  const { items } = await api.get<ObjectList<KubeObject>>(NAMESPACES_PATH, { fieldSelector: `metadata.name=${name}` })
  return !items?.some(({ metadata }) => metadata.name === name)
}

function followSelector(options: ObjectNamespacesOptions, labelSelector: string): void {
  const { policy, clock, signal, log } = options
  const seen = new Map<string, { readonly name: string; readonly atMs: Millis }>()
  let hasProblem = false
  const publish = (): void => {
    const names = new Set([...seen.values()].map(({ name }) => name))
    // At the limit, a new namespace must not displace one whose services run.
    const wanted = [...new Set([...policy.selectedNamespaces.filter(name => names.has(name)), ...names])]
    if (wanted.length > SELECTED_NAMESPACES_MAX)
      log.warn({ limit: SELECTED_NAMESPACES_MAX }, 'too many namespaces have the label; further ones are ignored')
    policy.select(wanted.slice(0, SELECTED_NAMESPACES_MAX))
  }
  const watch = new ListAndWatch<KubeObject>({
    ...options,
    path: NAMESPACES_PATH,
    labelSelector,
    onChange: ({ metadata: { uid, name } }, listedAtMs) => {
      seen.set(uid, { name, atMs: clock.nowMs() })
      if (listedAtMs === undefined) publish()
    },
    onDeleted: uid => {
      if (seen.delete(uid)) publish()
    },
    onListed: listedAtMs => {
      for (const [uid, { atMs }] of seen) if (atMs < listedAtMs) seen.delete(uid)
      publish()
    },
    onProblem: problem => {
      if (problem !== null && !hasProblem)
        log.warn({ err: problem }, 'cannot list the namespaces of object-namespace-selector; the known ones stay')
      hasProblem = problem !== null
    },
  })
  void watch.run(signal)
}
