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
  #policy: Required<AdoptionPolicy>
  /**
   * The listed namespaces from which objects are not read. An object may use every Secret of its namespace, and these
   * hold Waiter's own or those of all users. The namespace of DNS names is among them, because it must have no pods.
   */
  refusedNamespaces: readonly string[] = []

  /** @param ownNamespace the namespace in which Waiter itself runs */
  constructor(
    configured: Required<AdoptionPolicy>,
    source: AccessSource | undefined,
    signal: AbortSignal,
    ownNamespace?: string,
  ) {
    const reserved = [ownNamespace, configured.namespace, configured.servicesConfig.routerService?.tokenNamespace]
    const isRefused = (name: string): boolean => reserved.includes(name)
    const read = (): Required<AdoptionPolicy> => {
      const policy = source === undefined ? configured : addLists(configured, source.current)
      this.refusedNamespaces = policy.objectNamespaces.filter(isRefused)
      return { ...policy, objectNamespaces: policy.objectNamespaces.filter(name => !isRefused(name)) }
    }
    this.#policy = read()
    source?.onChange(() => {
      this.#policy = read()
      for (const listener of this.#listeners) listener()
    }, signal)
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
