import type { ServiceId } from '@waiter/base'
import type { ServicesConfig } from '../config.ts'
import type { ServiceDefinition, ServiceDescription, StatusPage } from '../model/description.ts'
import { profileParameters } from './effective-description.ts'
import { computeHealthCheckTarget } from './health-check-target.ts'
import { ordinaryIdOf, pinnedVersionOf } from './pinned-version.ts'

/** The stored health check findings for a token that uses the default `health-check-url`. */
export interface StatusPageRecord {
  /** True if any version of the token has responded to `/status` with 2xx. */
  readonly exists: boolean
  /** The services that have served requests without having a status page, oldest first. */
  readonly without: readonly ServiceId[]
  /** The services that have the page, oldest first. A leader of 0.6.0 does not record them. */
  readonly with?: readonly ServiceId[]
}

/**
 * How many services with a `/status` page, and how many without it, are recorded per token. Older ones can be dropped,
 * because rollbacks do not go back that far, and a pinned service is then tried again.
 */
const SERVICES_MAX = 8

/**
 * Returns the updated record after an instance has passed its health check. `isFound` is true if the status was 2xx.
 */
export function noteStatusPage(
  record: StatusPageRecord | undefined,
  serviceId: ServiceId,
  isFound: boolean,
): StatusPageRecord {
  const note = (ids: readonly ServiceId[] | undefined = [], belongs: boolean): readonly ServiceId[] => {
    if (!belongs) return ids.filter(id => id !== serviceId)
    return ids.includes(serviceId) ? ids : [...ids, serviceId].slice(-SERVICES_MAX)
  }
  return {
    exists: isFound || record?.exists === true,
    without: note(record?.without, !isFound),
    with: note(record?.with, isFound),
  }
}

export interface StatusPageInput {
  readonly serviceId: ServiceId
  readonly core: ServiceDescription
  readonly config: ServicesConfig
  /** The stored records of the tokens that refer to the service, or of the token whose version it pins. */
  readonly records: readonly StatusPageRecord[]
}

/**
 * Returns what is known about the page at a service's default `health-check-url`: not checked yet (`untried`), or
 * absent (`missing`). Returns undefined if the URL was configured or the page is known to exist; only 2xx counts as
 * healthy then (rule M6).
 */
export function findStatusPage({ serviceId, core, config, records }: StatusPageInput): StatusPage | undefined {
  if (isHealthCheckUrlChosen(core, config)) return undefined
  if (records.some(({ without }) => without.includes(serviceId))) return 'missing'
  // A pinned service may be older or newer than the token's other versions, so only its own version says anything.
  if (pinnedVersionOf(core) !== undefined) {
    const ordinaryId = ordinaryIdOf({ id: serviceId, core })
    if (records.some(({ without }) => without.includes(ordinaryId))) return 'missing'
    return records.some(record => record.with?.includes(ordinaryId)) ? undefined : 'untried'
  }
  if (records.some(({ exists }) => exists)) return undefined
  // Each release must show once that its front page works, so it inherits nothing from earlier ones.
  if (core.release !== undefined) return 'untried'
  return records.some(({ without }) => without.length > 0) ? 'missing' : 'untried'
}

/** Returns true if the token, its profile or the operators have set the health check URL. */
export function isHealthCheckUrlChosen({ profile, ...core }: ServiceDescription, config: ServicesConfig): boolean {
  if (core['health-check-url'] !== undefined || config.isHealthCheckUrlChosen) return true
  return profileParameters(profile, config)['health-check-url'] !== undefined
}

/**
 * Decides whether an instance can serve, given the HTTP status of its health check (rule M7). `unsure` means that the
 * instance counts as healthy only if later checks return the same status, because an instance that is still starting
 * would soon return another one.
 */
export function judgeHealthStatus(
  status: number,
  { effective, statusPage }: Pick<ServiceDefinition, 'effective' | 'statusPage'>,
): 'passed' | 'failed' | 'unsure' {
  if (status >= 200 && status < 300) return 'passed'
  if (statusPage === undefined || !isAnswerWithoutPage(status, effective)) return 'failed'
  // If the health check sent credentials, a 401 means that the instance rejected them, not that the page is missing.
  if (status === UNAUTHORIZED && effective['health-check-authentication'] === 'standard') return 'failed'
  return statusPage === 'missing' ? 'passed' : 'unsure'
}

const UNAUTHORIZED = 401
/** The statuses of applications that have no such page, or deny access to it. */
const WITHOUT_PAGE: ReadonlySet<number> = new Set([UNAUTHORIZED, 403, 404, 405, 501])
/** The status that gRPC servers return for a non-gRPC request. */
const UNSUPPORTED_MEDIA_TYPE = 415

function isAnswerWithoutPage(status: number, effective: ServiceDefinition['effective']): boolean {
  if ((status >= 300 && status < 400) || WITHOUT_PAGE.has(status)) return true
  const { proto } = computeHealthCheckTarget(effective)
  return status === UNSUPPORTED_MEDIA_TYPE && (proto === 'h2' || proto === 'h2c')
}
