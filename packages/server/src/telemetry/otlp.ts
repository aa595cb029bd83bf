import { hostname } from 'node:os'
import { setGlobalErrorHandler } from '@opentelemetry/core'
import { type Resource, resourceFromAttributes } from '@opentelemetry/resources'
import type { Logger } from '@waiter/base'
import { VERSION } from '../version.ts'

/** The export timeout, including retries. A hung collector delays process shutdown by this long. */
const EXPORT_MS_MAX = 3_000
const WARN_EVERY_MS = 60_000

/** The export queue for spans and log lines. Items are dropped when it is full. */
export const BATCHING = { maxQueueSize: 8_192, scheduledDelayMillis: 1_000 } as const

export interface OtlpOptions {
  readonly endpoint: string
  readonly headers: Readonly<Record<string, string>>
  /** The id of this process in the exported telemetry. */
  readonly instanceId: string
  readonly cluster: string
  readonly log: Logger
}

export interface OtlpSetup {
  readonly exporter: { url: string; headers: Record<string, string>; timeoutMillis: number }
  readonly resource: Resource
  warn(error: unknown): void
}

/** Creates the setup shared by the trace and log exporters. It also routes the SDK's errors to the log. */
export function setUpOtlp(
  signal: 'traces' | 'logs',
  { endpoint, headers, instanceId, cluster, log }: OtlpOptions,
): OtlpSetup {
  const path = `/v1/${signal}`
  const base = endpoint.replace(/\/$/, '')
  const url = base.endsWith(path) ? base : base + path
  let warnAtMs = 0
  const warn = (error: unknown): void => {
    if (performance.now() < warnAtMs) return
    warnAtMs = performance.now() + WARN_EVERY_MS
    log.warn({ url, cause: String(error) }, `cannot export ${signal}; check that the collector accepts OTLP over HTTP`)
  }
  setGlobalErrorHandler(warn)
  const resource = resourceFromAttributes({
    'service.name': 'waiter',
    'service.version': VERSION,
    'service.instance.id': instanceId,
    'host.name': hostname(),
    'waiter.cluster': cluster,
  })
  return { exporter: { url, headers: { ...headers }, timeoutMillis: EXPORT_MS_MAX }, resource, warn }
}
