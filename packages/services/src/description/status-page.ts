import type { ServiceId } from '@waiter/base'
import type { ServicesConfig } from '../config.ts'
import type { ServiceDefinition, ServiceDescription } from './description.ts'
import { computeHealthCheckTarget } from './health-check-target.ts'

/**
 * For a service with the default `health-check-url`. `untried`: no version of its token has answered a health check
 * yet. `missing`: the application has no such page, and serves all the same.
 */
export type StatusPage = 'untried' | 'missing'

/** What is remembered of a token whose `health-check-url` is the default. */
export interface StatusPageRecord {
  /** A version of it has answered `/status` with 2xx. */
  readonly exists: boolean
  /** Services that have served without the page, the latest one last. */
  readonly without: readonly ServiceId[]
}

/** Older versions than this are not gone back to. */
const SERVICES_MAX = 8

/** The record after an instance of a service has passed its health check with 2xx, or with another answer (`isFound` false). */
export function noteStatusPage(
  record: StatusPageRecord | undefined,
  serviceId: ServiceId,
  isFound: boolean,
): StatusPageRecord {
  const { exists = false, without = [] } = record ?? {}
  if (!isFound && without.includes(serviceId)) return { exists, without }
  const others = without.filter(id => id !== serviceId)
  return isFound ? { exists: true, without: others } : { exists, without: [...others, serviceId].slice(-SERVICES_MAX) }
}

export interface StatusPageInput {
  readonly serviceId: ServiceId
  readonly core: ServiceDescription
  readonly config: ServicesConfig
  /** What is remembered of the tokens that lead to the service. */
  readonly records: readonly StatusPageRecord[]
}

/** Undefined: the page was configured, or is known to exist; only 2xx will do (rule M6). */
export function findStatusPage({ serviceId, core, config, records }: StatusPageInput): StatusPage | undefined {
  if (isHealthCheckUrlChosen(core, config)) return undefined
  if (records.some(({ without }) => without.includes(serviceId))) return 'missing'
  if (records.some(({ exists }) => exists)) return undefined
  return records.some(({ without }) => without.length > 0) ? 'missing' : 'untried'
}

/** Whether the token, its profile or the operators say which page health checks ask for. */
export function isHealthCheckUrlChosen({ profile, ...core }: ServiceDescription, config: ServicesConfig): boolean {
  if (core['health-check-url'] !== undefined || config.isHealthCheckUrlChosen) return true
  if (profile === undefined || !Object.hasOwn(config.profiles, profile)) return false
  return config.profiles[profile]!.defaults['health-check-url'] !== undefined
}

/**
 * Whether an instance that answers its health check with this status can serve (rule M7). `unsure`: it can if it goes on
 * answering so; one that is still starting would soon answer something else.
 */
export function judgeHealthStatus(
  status: number,
  { effective, statusPage }: Pick<ServiceDefinition, 'effective' | 'statusPage'>,
): 'passed' | 'failed' | 'unsure' {
  if (status >= 200 && status < 300) return 'passed'
  if (statusPage === undefined || !isAnswerWithoutPage(status, effective)) return 'failed'
  // It was given credentials, and does not take them.
  if (status === UNAUTHORIZED && effective['health-check-authentication'] === 'standard') return 'failed'
  return statusPage === 'missing' ? 'passed' : 'unsure'
}

const UNAUTHORIZED = 401
/** How applications answer that have no such page, or deny access to it. */
const WITHOUT_PAGE: ReadonlySet<number> = new Set([UNAUTHORIZED, 403, 404, 405, 501])
/** What gRPC servers answer to a request that is not gRPC. */
const UNSUPPORTED_MEDIA_TYPE = 415

function isAnswerWithoutPage(status: number, effective: ServiceDefinition['effective']): boolean {
  if ((status >= 300 && status < 400) || WITHOUT_PAGE.has(status)) return true
  const { proto } = computeHealthCheckTarget(effective)
  return status === UNSUPPORTED_MEDIA_TYPE && (proto === 'h2' || proto === 'h2c')
}
