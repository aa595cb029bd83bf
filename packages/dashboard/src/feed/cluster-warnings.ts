import type { Members } from '../messages.ts'

/** The members are read again after so many updates of the dashboard. */
const UPDATES_BETWEEN_READS = 5
/** A node may have been given fewer routers on purpose, so it is expected to get them back only for so many reads. */
const READS_EXPECTED = 120
const NAMES_MAX = 3

/** Warns of the parts of the cluster that are down, on every page. A slow leader must not hold up those pages. */
export class ClusterWarnings {
  texts: readonly string[] = []
  readonly #read: () => Promise<Members>
  /** How many routers each control node should have. Other routers may leave, as when Kubernetes scales them. */
  #expected = new Map<string, { readonly routers: number; readonly missedReads: number }>()
  #age = UPDATES_BETWEEN_READS

  constructor(read: () => Promise<Members>) {
    this.#read = read
  }

  /** Call this at each update. */
  refresh(): void {
    if (++this.#age < UPDATES_BETWEEN_READS) return
    this.#age = Number.NEGATIVE_INFINITY
    void this.#read()
      // The overview already warns of a leader that does not answer.
      .then(cluster => this.#describe(cluster))
      .catch(() => [])
      .then(texts => {
        this.texts = texts
        this.#age = 0
      })
  }

  #describe(cluster: Members): readonly string[] {
    const { leader, members, hosts } = cluster
    if (leader === null) return []
    const down = {
      'the control node': members.filter(member => !member['active?']).map(({ node }) => node),
      'the host': hosts.filter(({ contact }) => contact !== 'up').map(({ host }) => host),
      'a router of the node': this.#findNodesWithLostRouters(cluster),
    }
    return Object.entries(down)
      .filter(([, names]) => names.length > 0)
      .map(([kind, names]) => {
        const more = names.length > NAMES_MAX ? ` and ${names.length - NAMES_MAX} more` : ''
        const list = `${names.slice(0, NAMES_MAX).join(', ')}${more}`
        return `The leader cannot reach ${kind}${names.length > 1 ? 's' : ''} ${list}.`
      })
  }

  #findNodesWithLostRouters({ members, routers }: Members): string[] {
    const before = this.#expected
    this.#expected = new Map()
    for (const { node } of members.filter(member => member['active?'])) {
      const present = routers.filter(router => router.node === node && !router['drains?']).length
      const { routers: usual, missedReads } = before.get(node) ?? { routers: 0, missedReads: 0 }
      const isShort = present < usual && missedReads < READS_EXPECTED
      const isDraining = routers.some(router => router.node === node && router['drains?'])
      this.#expected.set(
        node,
        isShort && !isDraining
          ? { routers: usual, missedReads: missedReads + 1 }
          : { routers: present, missedReads: 0 },
      )
    }
    return [...this.#expected].filter(([, { missedReads }]) => missedReads > 0).map(([node]) => node)
  }
}
