import { hideEnv, type ServiceDescription } from '@waiter/services'

/** A description as somebody may see it who may look inside the service, or not. */
export function visibleDescription<Description extends ServiceDescription>(
  description: Description,
  isInsider: boolean,
): Description {
  return isInsider ? description : hideEnv(description)
}
