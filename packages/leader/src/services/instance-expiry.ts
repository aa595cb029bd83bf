import { type InstanceId, type Millis, NO_MEMBERS, withMember, withoutMember } from '@waiter/base'
import { decideExpired } from '@waiter/scaling'
import type { InstanceRecord } from '@waiter/schedulers'
import { SECRETS_REVISION_FIELD } from '@waiter/services'
import type { TrackedInstance } from './tracked-instance.ts'

/** The instances that must be replaced, and when the next one expires. */
export interface Expired {
  readonly ids: ReadonlySet<InstanceId>
  readonly nextMs: Millis
}

interface ExpiryInput {
  readonly instances: readonly TrackedInstance[]
  readonly instanceExpiryMins: number
  readonly suspects: ReadonlySet<InstanceId>
  readonly nowMs: Millis
}

/** Knows which instances of one service must be replaced, and why. */
export class InstanceExpiry {
  /** The current revision of the service's secrets, if it is known. Instances with another one expire. */
  secretsRevision: number | undefined
  #requests: ReadonlySet<InstanceId> = NO_MEMBERS

  /** Instances that a user wants replaced. */
  get requests(): ReadonlySet<InstanceId> {
    return this.#requests
  }

  request(instanceId: InstanceId): void {
    this.#requests = withMember(this.#requests, instanceId)
  }

  forget(instanceId: InstanceId): void {
    this.#requests = withoutMember(this.#requests, instanceId)
  }

  /** Explains the replacement of an instance, if a user or a change of the secrets has caused it. */
  explain({ instanceId, extra }: InstanceRecord): string | undefined {
    if (this.#requests.has(instanceId)) return 'A user asked to replace it'
    const started = extra[SECRETS_REVISION_FIELD]
    const isOutdated = started !== undefined && this.secretsRevision !== undefined && started !== this.secretsRevision
    return isOutdated ? 'Its secrets have changed' : undefined
  }

  find(input: ExpiryInput): Expired {
    const { expired, nextExpiryMs } = decideExpired(input)
    const due = expired.map(entry => entry.instanceId)
    for (const record of input.instances)
      if (record.hostDrains || this.explain(record) !== undefined) due.push(record.instanceId)
    return { ids: due.length === 0 ? NO_MEMBERS : new Set(due), nextMs: nextExpiryMs }
  }
}
