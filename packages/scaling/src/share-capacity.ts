/** An amount of CPUs and memory. In a limit, `Infinity` means unlimited. */
export interface Resources {
  readonly cpus: number
  readonly memMb: number
}

/** The resource limit for one user's instances, and the user's weight when the cluster is full. */
export interface Quota extends Resources {
  readonly weight: number
}

export interface CapacityConfig {
  readonly capacity: Resources
  /** The quotas by `run-as-user`. The entry `*` applies to each user without their own entry. */
  readonly quotas: ReadonlyMap<string, Quota>
}

/** One service's request for capacity. */
export interface Claim {
  readonly user: string
  /** The resources of one instance. */
  readonly size: Resources
  /** The service's weight among the services of the same user. */
  readonly priority: number
  readonly wanted: number
  readonly held: number
  /** True if the service has had no recent request. */
  readonly isIdle: boolean
}

/** One of the instances that a service asks capacity for. Instances with a lower `share` are granted first. */
interface Step {
  readonly claim: Claim
  readonly isHeld: boolean
  share: number
}

const NO_QUOTA: Quota = { cpus: Number.POSITIVE_INFINITY, memMb: Number.POSITIVE_INFINITY, weight: 1 }
/** The tolerance for floating-point errors in sums of fractions such as 0.1 CPUs. */
export const AMOUNT_TOLERANCE = 1e-9

export function quotaOf(user: string, { quotas }: CapacityConfig): Quota {
  return quotas.get(user) ?? quotas.get('*') ?? NO_QUOTA
}

/** A limit, and how much of it is used. */
export class Budget {
  readonly #limit: Resources
  readonly used: { cpus: number; memMb: number } = { cpus: 0, memMb: 0 }

  constructor(limit: Resources) {
    this.#limit = limit
  }

  add(size: Resources, count: number): void {
    this.used.cpus += size.cpus * count
    this.used.memMb += size.memMb * count
  }

  /** Returns how many more instances fit. The result is negative if the limit is exceeded. */
  roomFor(size: Resources): number {
    const { cpus, memMb } = this.#limit
    const room = Math.min(timesIn(cpus - this.used.cpus, size.cpus), timesIn(memMb - this.used.memMb, size.memMb))
    return Math.floor(room + AMOUNT_TOLERANCE)
  }
}

function timesIn(free: number, size: number): number {
  return size === 0 ? Number.POSITIVE_INFINITY : free / size
}

/**
 * Computes how many instances each claim gets (rules C1 to C5), by weighted dominant resource fairness on two levels:
 * the next instance goes to the user with the smallest share, and then to that user's service with the smallest share.
 */
export function shareCapacity(claims: readonly Claim[], config: CapacityConfig): ReadonlyMap<Claim, number> {
  const steps = [...Map.groupBy(claims, claim => claim.user)].flatMap(([user, own]) =>
    listSteps(own, quotaOf(user, config), config.capacity),
  )
  const granted = new Map(claims.map(claim => [claim, 0]))
  const cluster = new Budget(config.capacity)
  for (const { claim } of steps.sort(compareSteps)) {
    if (cluster.roomFor(claim.size) < 1) continue
    cluster.add(claim.size, 1)
    granted.set(claim, granted.get(claim)! + 1)
  }
  return granted
}

/** Lists the instances that one user would get in an empty cluster, each with the user's share before it is granted. */
function listSteps(claims: readonly Claim[], quota: Quota, capacity: Resources): readonly Step[] {
  const limit = { cpus: Math.min(quota.cpus, capacity.cpus), memMb: Math.min(quota.memMb, capacity.memMb) }
  const budget = new Budget(limit)
  const wanted = claims.flatMap(claim =>
    Array.from(
      { length: Math.min(claim.wanted, budget.roomFor(claim.size)) },
      (_, index): Step => ({
        claim,
        isHeld: index < claim.held,
        // Each service's first instance comes before all further instances, in order of priority.
        share: index === 0 ? -claim.priority : (index * dominantShare(claim.size, limit)) / claim.priority,
      }),
    ),
  )
  const steps: Step[] = []
  for (const step of wanted.sort(compareSteps)) {
    if (budget.roomFor(step.claim.size) < 1) continue
    step.share = steps.length === 0 ? -quota.weight : dominantShare(budget.used, capacity) / quota.weight
    budget.add(step.claim.size, 1)
    steps.push(step)
  }
  return steps
}

function dominantShare(used: Resources, total: Resources): number {
  return Math.max(used.cpus / total.cpus, used.memMb / total.memMb)
}

/** Orders active services before idle ones, then by share. Ties go to instances that are already running. */
function compareSteps(a: Step, b: Step): number {
  return Number(a.claim.isIdle) - Number(b.claim.isIdle) || a.share - b.share || Number(b.isHeld) - Number(a.isHeld)
}
