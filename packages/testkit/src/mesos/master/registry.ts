import type { FakeAgent } from '../agent/fake-agent.ts'
import type { Amounts } from './amounts.ts'

/**
 * How the master sees an agent.
 * - `disconnected`: the connection broke, and the master still waits for the agent.
 * - `recovered`: a new master knows the agent from the registry, and the agent has not registered again yet.
 * - `unknown`: a new master has lost its registry.
 */
export type AgentLink = 'connected' | 'disconnected' | 'unreachable' | 'recovered' | 'unknown'

/** An entry of the registry, which outlasts a master. */
export interface Machine {
  readonly agent: FakeAgent
  readonly total: Amounts
  link: AgentLink
  unavailability: { readonly start: { readonly nanoseconds: number } } | undefined
}
