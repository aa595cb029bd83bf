import { hideEnv, type ServiceDescription } from '@waiter/services'

/** Returns the description, with its `env` values hidden unless the user may inspect the service. */
export function visibleDescription<Description extends ServiceDescription>(
  description: Description,
  isInsider: boolean,
): Description {
  return isInsider ? description : hideEnv(description)
}
