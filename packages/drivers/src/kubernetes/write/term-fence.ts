import type { Term } from '@waiter/base'
import { type Fence, schedulerError } from '@waiter/schedulers'
import { fencedError } from '@waiter/schedulers/driver'
import type { ApiClient } from '../api/api-client.ts'
import { hasStatus, unlessGone } from '../api/api-error.ts'
import type { Lease } from '../api/objects.ts'
import { collectionPath, type ObjectName, objectPath } from '../api/paths.ts'
import { LABELS, labelValue } from '../spec/names.ts'

/** The conflict retry limit. Conflicts are rare, because each leader writes the Lease only once. */
const CONFLICTS_MAX = 5

export interface TermFenceOptions {
  readonly api: ApiClient
  readonly namespace: string
  readonly clusterName: string
  /** The Raft group that elects the leaders. Terms of different groups cannot be compared. */
  readonly group: string
}

/**
 * Keeps the highest leader term in a Kubernetes Lease, so that a deposed leader stops writing. If a new Raft group is
 * founded, its leader takes over the Lease, and the former group's leader stops.
 */
export class TermFence {
  readonly #options: TermFenceOptions
  readonly #lease: ObjectName
  #highest: Term = 0
  #written: Term = 0
  #isTakenOver = false
  #writing: Promise<void> | undefined

  constructor(options: TermFenceOptions) {
    const name = labelValue(`waiter-${options.clusterName}`).toLowerCase().replace(/[._]/g, '-')
    this.#options = options
    this.#lease = { namespace: options.namespace, name }
  }

  /** Throws `WTR_FENCED` if a later leader is known. */
  check({ term }: Fence): void {
    const { namespace, clusterName } = this.#options
    if (this.#isTakenOver)
      throw schedulerError(
        'WTR_FENCED',
        `Another Waiter has taken over the services of the cluster ${clusterName} in namespace ${namespace}. Give each its own cluster-config.name.`,
      )
    if (term < this.#highest) throw fencedError(term, this.#highest)
  }

  /**
   * Rejects a deposed leader, and records a new term in the Lease. Only the first call of a term waits for Kubernetes,
   * so cold starts do not.
   */
  async admit(fence: Fence): Promise<void> {
    this.check(fence)
    while (this.#written < fence.term) {
      this.#writing ??= this.#write(fence).finally(() => {
        this.#writing = undefined
      })
      await this.#writing
      this.check(fence)
    }
  }

  /** Rejects a deposed leader like `admit`, but always reads the Lease. Call it before stopping anything. */
  async confirm(fence: Fence): Promise<void> {
    await this.admit(fence)
    const lease = await this.#read()
    if (lease === undefined) await this.#write(fence)
    else if (lease.spec?.holderIdentity !== this.#options.group) this.#isTakenOver = true
    this.check(fence)
  }

  async #write({ term }: Fence): Promise<void> {
    const { api, namespace, clusterName, group } = this.#options
    const labels = { [LABELS.cluster]: labelValue(clusterName) }
    const spec = { holderIdentity: group, leaseTransitions: term }
    for (let attempt = 1; ; attempt++) {
      const known = await this.#read()
      this.check({ term })
      const metadata = { ...this.#lease, labels, resourceVersion: known?.metadata.resourceVersion }
      const lease = { apiVersion: 'coordination.k8s.io/v1', kind: 'Lease', metadata, spec }
      try {
        if (known === undefined) await api.create(collectionPath('leases', namespace), lease)
        else await api.replace(objectPath('leases', this.#lease), lease)
        break
      } catch (error) {
        if (!hasStatus(error, 409) || attempt === CONFLICTS_MAX) throw error
      }
    }
    this.#highest = Math.max(this.#highest, term)
    this.#written = Math.max(this.#written, term)
  }

  async #read(): Promise<Lease | undefined> {
    const lease = await unlessGone(this.#options.api.get<Lease>(objectPath('leases', this.#lease)))
    if (lease?.spec?.holderIdentity === this.#options.group)
      this.#highest = Math.max(this.#highest, lease.spec.leaseTransitions ?? 0)
    return lease
  }
}
