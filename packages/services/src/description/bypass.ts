import type { ServiceDescription } from '../model/description.ts'

/** The entry of `metadata` with which a service lets its clients bypass the routers. */
export const BYPASS_METADATA = 'waiter-proxy-bypass-opt-in'

/** Returns true if traffic reaches this service without passing Waiter. Its instances then report their own load. */
export function isBypassService(description: ServiceDescription): boolean {
  const mode = description['routing-mode'] ?? 'default'
  if (mode === 'headless' || mode.startsWith('ingress-')) return true
  return description.metadata?.[BYPASS_METADATA] === 'true'
}
