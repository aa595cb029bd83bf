import type { ServiceId } from '@waiter/base'
import type { DefaultedParameters, OptionalParameters, Parameters, RequiredParameters } from './parameters.ts'

/**
 * A user's description of a service: any subset of the parameters, under their wire names, so that JSON passes through
 * unchanged. The *core* description is the result of merging tokens and headers; its hash is the service id.
 */
export type ServiceDescription = Partial<Parameters>

/**
 * The core description with defaults, profile and overrides applied. The scheduler, scaler and router use this form.
 */
export type EffectiveDescription = RequiredParameters &
  DefaultedParameters &
  Pick<OptionalParameters, 'metric-group'> &
  Partial<OptionalParameters>

/** One immutable service: its id, the user's description, and the values derived from it. It is plain JSON. */
export interface ServiceDefinition {
  readonly id: ServiceId
  readonly core: ServiceDescription
  readonly effective: EffectiveDescription
  /**
   * Set if the application may have no page at the default `health-check-url`, in which case some non-2xx health check
   * responses count as healthy. If absent, only 2xx does. Earlier releases never set it.
   */
  readonly statusPage?: StatusPage
}

/**
 * The state of the status page of a service that uses the default `health-check-url`. `untried`: no version of its
 * token has responded to a health check yet, or the service has a release and has not passed one itself. `missing`: the
 * application has no such page, but serves requests anyway.
 */
export type StatusPage = 'untried' | 'missing'
