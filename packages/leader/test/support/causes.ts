import type { ServiceId } from '@waiter/base'
import { diagnose } from '@waiter/status'
import type { LeaderWorld } from './leader-world.ts'

/** Returns the cause that the status of a service names first. */
export function causeOf({ leader }: Pick<LeaderWorld, 'leader'>, id: ServiceId): string | undefined {
  return diagnose(leader.status.explain([id])[0]!.status).findings[0]?.cause
}
