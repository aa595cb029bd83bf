import type { FakeAgent } from '../agent/fake-agent.ts'
import type { Amounts } from './amounts.ts'

/**
 * The master's view of an agent:
 * - `disconnected`: the connection broke, and the master is still waiting for the agent.
 * - `recovered`: a new master knows the agent from the registry, and the agent has not re-registered yet.
 * - `unknown`: a new master has lost its registry.
 */
export type AgentLink = 'connected' | 'disconnected' | 'unreachable' | 'recovered' | 'unknown'

/** An agent's entry in the registry, which survives a master failover. */
export interface Machine {
  readonly agent: FakeAgent
  readonly total: Amounts
  link: AgentLink
  unavailability: { readonly start: { readonly nanoseconds: number } } | undefined
}
