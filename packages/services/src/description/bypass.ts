import type { ServiceDescription } from '../model/description.ts'

/** Returns true if traffic reaches this service without passing Waiter. Its instances then report their own load. */
export function isBypassService(description: ServiceDescription): boolean {
  const mode = description['routing-mode'] ?? 'default'
  if (mode === 'headless' || mode.startsWith('ingress-')) return true
  return description.metadata?.['waiter-proxy-bypass-opt-in'] === 'true'
}
