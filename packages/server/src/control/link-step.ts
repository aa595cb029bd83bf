import type { StartStep } from '@waiter/drivers/process'
import { schedulerError } from '@waiter/schedulers'
import { type LinkClaim, listLinks, privateIdentityOf, type ServiceDefinition } from '@waiter/services'
import { routersDirectoryOf } from '../host.ts'
import type { ControlStart } from '../process/messages.ts'
import { createLinkKeyFor } from '../service-password.ts'

/** Signs the links of a service for its relays. Never log the result. */
export function signLinks({ id, core }: ServiceDefinition, clusterSecret: string) {
  const identity = privateIdentityOf(core)
  if (identity === undefined) throw schedulerError('WTR_UNSUPPORTED_SERVICE', 'Only the service of a token has links.')
  const keyFor = createLinkKeyFor(clusterSecret)
  return listLinks(core).map(({ variable, target }) => {
    const fields: LinkClaim = { caller: identity.token, owner: identity.owner, serviceId: id, target }
    const claim = Buffer.from(JSON.stringify(fields)).toString('base64url')
    return { variable, claim, key: keyFor(claim) }
  })
}

/** Creates the step that plans the relay of each instance and task with links. */
export function createLinkStep({ clusterSecrets, schedulerDirectory }: ControlStart): StartStep {
  const directory = routersDirectoryOf(schedulerDirectory)
  return {
    appliesTo: ({ core }) => listLinks(core).length > 0,
    prepare: async ({ definition }) => ({ relay: { links: signLinks(definition, clusterSecrets[0]), directory } }),
  }
}
