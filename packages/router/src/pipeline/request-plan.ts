import { BoundedMap } from '@waiter/base'
import type { RequestHead } from '@waiter/proxy'
import { computeRequestTimeouts, type Descriptor, type RequestTimeouts, type WaiterHeaders } from '@waiter/services'
import type { ServiceLogPart } from '../access-log/entries.ts'
import { isGrpcRequest } from '../errors/grpc.ts'
import type { ServiceRuntime } from '../services/service-runtime.ts'

const NO_HEADERS: WaiterHeaders = new Map()
const SHARED_TIMEOUTS_MAX = 100
const TIMEOUT_HEADERS = [
  'timeout',
  'queue-timeout',
  'streaming-timeout',
  'total-timeout',
  'async-request-timeout',
  'async-check-interval',
]

/**
 * Values that all requests to one resolved service (a descriptor) share. They are computed once, for the first request.
 */
export interface Plan {
  /** The timeouts of requests that set none in their headers. */
  readonly timeouts: RequestTimeouts
  readonly logPart: ServiceLogPart | undefined
  /** The runtime that the last request used. A look-up would compare the long service id character by character. */
  runtime: ServiceRuntime | undefined
}

const sharedTimeouts = new BoundedMap<string, RequestTimeouts>(SHARED_TIMEOUTS_MAX)

/** Creates a plan. Those with equal timeouts share one object, which then stays in the CPU's cache. */
export function createPlan(descriptor: Descriptor, logPart: ServiceLogPart | undefined): Plan {
  const key = JSON.stringify(descriptor.timeouts)
  const timeouts =
    sharedTimeouts.get(key) ?? computeRequestTimeouts({ headers: NO_HEADERS, timeouts: descriptor.timeouts })
  sharedTimeouts.set(key, timeouts)
  return { timeouts, logPart, runtime: undefined }
}

/** Returns the plan's timeouts, unless the request's headers override them. */
export function timeoutsOf(
  plan: Plan,
  head: RequestHead,
  descriptor: Descriptor,
  headers: WaiterHeaders | undefined,
): RequestTimeouts {
  const hasOwn = headers !== undefined && TIMEOUT_HEADERS.some(name => headers.has(name))
  const grpcTimeout = isGrpcRequest(head) ? head.get('grpc-timeout') : undefined
  if (!hasOwn && grpcTimeout === undefined) return plan.timeouts
  return computeRequestTimeouts({ headers: headers ?? NO_HEADERS, timeouts: descriptor.timeouts, grpcTimeout })
}
