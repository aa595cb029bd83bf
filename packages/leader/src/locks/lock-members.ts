import { quoteWord } from '@waiter/base'
import { CONFIG_TOKEN_VARIABLE, isSingleInstance, type LockWait, type ServiceDefinition } from '@waiter/services'
import type { ManagedService } from '../services/managed-service.ts'
import type { StartWait } from '../services/service-obstacles.ts'
import { isEnded } from '../services/tracked-instance.ts'

/** Returns the token that a service's description names, if the service belongs to one token only. */
export function ownTokenOf({ core }: ServiceDefinition): string | undefined {
  return core.env?.[CONFIG_TOKEN_VARIABLE]
}

/**
 * Returns the tokens whose locks apply to a service. A description can name any token in its `env`, so that name counts
 * only where Waiter has set it, or where no token is known to refer to the service.
 */
export function lockNamesOf({ definition, references }: ManagedService): readonly string[] {
  const own = ownTokenOf(definition)
  const isOwnUsed = isSingleInstance(definition.core) || references.tokenNames.length === 0
  return own !== undefined && isOwnUsed ? [own] : references.tokenNames
}

/** Returns true if requests have also reached the service without this token. */
export function isShared({ references }: ManagedService, token: string): boolean {
  if (references.tokenNames.length === 0) return false
  return references.isOnTheFly || references.sourceTokens.some(set => set.every(source => source.token !== token))
}

/**
 * Returns true if an instance is requested, running or stopping. Instances on hosts that were declared dead do not
 * count here, because the lock waits for those hosts until they answer or an administrator releases it.
 */
export function hasInstances(service: ManagedService): boolean {
  // A service whose creation has failed keeps its count, but is created again only through the lock.
  if ((service.requested > 0 && service.isCreated) || service.stopping > 0) return true
  for (const record of service.instances.values())
    if (!isEnded(record) && record.reported.hostContact !== 'given-up') return true
  return false
}

const MESSAGES: Readonly<Record<Exclude<LockWait, 'silent-host'>, string>> = {
  'other-version': 'The instance of another version must end first.',
  'own-instance': 'The previous instance must end first.',
  'not-stored': 'The leader is recording which version may run.',
  task: 'A command of waiter run must end first.',
  superseded: 'This version gets no instance, because another version has replaced it.',
}

/** Explains the wait for a version that goes on serving because of a job. Returns undefined if it has none. */
export function describeJobWait({ id, needs: { jobWait } }: ManagedService): StartWait | undefined {
  if (jobWait === undefined || jobWait.kind === 'unknown') return undefined
  return {
    cause: 'single-instance',
    message: `The old instance goes on serving, and waits for ${jobWait.name}.`,
    advice: `To end the job now: waiter kill ${id}`,
    awaitsJob: true,
  }
}

/** Explains a wait to users. @param hostIds the lost hosts that may run an instance */
export function describeWait(wait: LockWait, token: string, hostIds: readonly string[]): StartWait {
  if (wait === 'task') return { cause: 'single-instance', message: MESSAGES.task, awaitsTask: true }
  if (wait !== 'silent-host') return { cause: 'single-instance', message: MESSAGES[wait] }
  if (hostIds.length === 0) return { cause: 'single-instance', message: 'A host has yet to report its instances.' }
  return {
    cause: 'single-instance-lock',
    message: `The single instance may still run on an unreachable host (${hostIds.join(', ')}), so no other one starts.`,
    advice: `If you are sure that it has ended, run: waiter unlock ${quoteWord(token)}`,
  }
}
