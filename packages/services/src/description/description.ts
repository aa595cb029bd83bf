import type { ServiceId } from '@waiter/base'
import type { DefaultedParameters, OptionalParameters, Parameters, RequiredParameters } from './parameters.ts'
import type { StatusPage } from './status-page.ts'

/**
 * What a user says about a service: any subset of the parameters, under their wire names, so that JSON goes in and out
 * unchanged. The *core* description is this after token and header merge; its hash is the service id.
 */
export type ServiceDescription = Partial<Parameters>

/** Core description plus defaults, profile and overrides: what the scheduler, scaler and router work from. */
export type EffectiveDescription = RequiredParameters &
  DefaultedParameters &
  Pick<OptionalParameters, 'metric-group'> &
  Partial<OptionalParameters>

/** One immutable service: its id, what the user said, and what follows from it. Plain JSON. */
export interface ServiceDefinition {
  readonly id: ServiceId
  readonly core: ServiceDescription
  readonly effective: EffectiveDescription
  /** Which answers to a health check count beside 2xx. Absent: none; a leader of an earlier release never sets it. */
  readonly statusPage?: StatusPage
}
