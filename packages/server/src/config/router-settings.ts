import type { RouterGossipSettings } from '@waiter/router'
import { DEFAULT_EJECTION, type EjectionConfig } from '@waiter/slots'
import type { Settings } from './schema.ts'

/** Returns the router's gossip settings, or undefined if gossip is disabled. */
export function toGossip({ 'gossip-config': config }: Settings): RouterGossipSettings | undefined {
  if (!config.enabled) return undefined
  return {
    loadIntervalMs: config['load-interval-ms'],
    loadServicesMax: config['load-services-max'],
    sharesEjections: config['share-ejections'],
  }
}

/** When and for how long a router ejects an instance. */
export function toEjection({ 'ejection-config': config }: Settings): EjectionConfig {
  return {
    ...DEFAULT_EJECTION,
    baseMs: config['eject-backoff-base-time-ms'],
    maxMs: config['max-eject-time-ms'],
    suspectAfterFailures: config['expiry-threshold'],
  }
}
