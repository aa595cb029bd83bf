import type { AccessRule, AdoptionPolicy } from './access.ts'

/** The part of the access policy that an administrator can change while Waiter runs. */
export interface AccessLists {
  readonly access: readonly AccessRule[]
  readonly objectNamespaces: readonly string[]
}

/** A source of lists that may change, such as the `access-file`. */
export interface AccessSource {
  readonly current: AccessLists
  /** Calls the listener after each change, until the signal aborts. */
  onChange(listener: () => void, signal: AbortSignal): void
}

/**
 * The access policy that applies now: the lists of the configuration, and those of a source that may change. Call `get`
 * for each decision, and do not keep its result.
 */
export class CurrentPolicy {
  readonly #listeners: (() => void)[] = []
  readonly #read: () => Required<AdoptionPolicy>
  #policy: Required<AdoptionPolicy>
  /**
   * The listed namespaces from which objects are not read. An object may use every Secret of its namespace, and these
   * hold Waiter's own or those of all users. The namespace of DNS names is among them, because it must have no pods.
   */
  refusedNamespaces: readonly string[] = []
  /** The namespaces that have the label of `object-namespace-selector`. */
  selectedNamespaces: readonly string[] = []

  /** @param ownNamespace the namespace in which Waiter itself runs */
  constructor(
    configured: Required<AdoptionPolicy>,
    source: AccessSource | undefined,
    signal: AbortSignal,
    ownNamespace?: string,
  ) {
    const reserved = [ownNamespace, configured.namespace, configured.servicesConfig.routerService?.tokenNamespace]
    const isRefused = (name: string): boolean => reserved.includes(name)
    this.#read = () => {
      const listed = source === undefined ? configured : addLists(configured, source.current)
      const policy = addLists(listed, { access: [], objectNamespaces: this.selectedNamespaces })
      this.refusedNamespaces = policy.objectNamespaces.filter(isRefused)
      return { ...policy, objectNamespaces: policy.objectNamespaces.filter(name => !isRefused(name)) }
    }
    this.#policy = this.#read()
    source?.onChange(() => this.#update(), signal)
  }

  select(namespaces: readonly string[]): void {
    if (namespaces.join() === this.selectedNamespaces.join()) return
    this.selectedNamespaces = namespaces
    this.#update()
  }

  #update(): void {
    this.#policy = this.#read()
    for (const listener of this.#listeners) listener()
  }

  get(): Required<AdoptionPolicy> {
    return this.#policy
  }

  /** Calls the listener after each change, for as long as this node leads. */
  onChange(listener: () => void): void {
    this.#listeners.push(listener)
  }
}

function addLists(policy: Required<AdoptionPolicy>, added: AccessLists): Required<AdoptionPolicy> {
  return {
    ...policy,
    access: [...policy.access, ...added.access],
    objectNamespaces: [...new Set([...policy.objectNamespaces, ...added.objectNamespaces])],
  }
}
