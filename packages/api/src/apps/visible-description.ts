import { hideEnv, type ServiceDescription } from '@waiter/services'

/** A description as a user may see it, with or without the right to inspect the service. */
export function visibleDescription<Description extends ServiceDescription>(
  description: Description,
  isInsider: boolean,
): Description {
  return isInsider ? description : hideEnv(description)
}
