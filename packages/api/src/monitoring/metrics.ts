import { z } from 'zod'
import { type ApiCall, type ApiParts, isLoggedIn, takenOver } from '../api-context.ts'
import type { Endpoints } from '../contract/endpoint.ts'
import { badRequest, flag, text } from '../contract/query.ts'
import { keepMatching } from '../reports/keep-matching.ts'
import { measureCertificateFiles, measureCertificates } from '../reports/render-certificates.ts'
import { measureDisks, measureDiskUsers } from '../reports/render-disks.ts'
import { renderJvm } from '../reports/render-process.ts'
import { measureForPrometheus, measureSilence } from '../reports/render-prometheus.ts'
import { renderServiceMetrics } from '../reports/render-service.ts'
import { renderWaiterMetrics } from '../reports/render-waiter.ts'
import { serviceMetricsSchema } from '../schemas/service.ts'
import { sendMetricsPage } from './send-metrics-page.ts'

/** Registers `/metrics`, which returns this router's metrics as JSON or in Prometheus format. */
export function addMetricsRoutes(endpoints: Endpoints, parts: ApiParts): void {
  endpoints.add(
    {
      method: 'get',
      path: '/metrics',
      summary: "Show this router's metrics",
      description:
        'JSON; Prometheus text, of all workers of its node, with `format=prometheus`, or when `accept` asks for it. With `public-metrics`, it needs no login.',
      access: 'user',
      query: {
        'exclude-services': flag('Only what belongs to no service.'),
        'include-jvm-metrics': flag('Adds the process itself where it is left out.'),
        'service-id': text('Only this service.'),
        name: text('Only metrics whose name contains this.'),
        format: text('json or prometheus.'),
      },
      answers: {
        200: {
          description: 'The tree.',
          json: z.strictObject({
            jvm: z.looseObject({}).optional(),
            services: z.record(z.string(), serviceMetricsSchema).optional(),
            waiter: z.looseObject({}).optional(),
          }),
          media: ['text/plain'],
        },
      },
    },
    async ({ call, query }) => {
      const { format } = query
      if (format !== undefined && format !== 'json' && format !== 'prometheus')
        throw badRequest('format must be json or prometheus')
      if (format === 'prometheus' || (format === undefined && wantsPrometheus(call)))
        return await answerPage(call, parts)
      const tree = renderTree(parts, {
        serviceId: query['service-id'],
        hasServices: !query['exclude-services'],
        hasJvm: query['include-jvm-metrics'],
      })
      return call.json(query.name === undefined ? tree : keepMatching(tree, query.name))
    },
  )
}

/**
 * Responds to a Prometheus scrape with the metrics of all router processes of this node, because they share a port and
 * the scrape may reach any one of them.
 */
async function answerPage(call: ApiCall, parts: ApiParts): Promise<Response> {
  const { measureControl } = await import('../reports/render-control.ts')
  const [own, siblings, control, disks, showsNames] = await Promise.all([
    Array.fromAsync(measureForPrometheus(parts, performance.now())),
    parts.options.measureSiblings?.(),
    Array.fromAsync(measureControl(parts.options.measureControl?.())),
    measureDisks(parts.options.readDisks),
    isLoggedIn(call, parts),
  ])
  const others = siblings === undefined ? [] : [...siblings.pages, measureSilence(siblings.silent)]
  const { acme, listCertificateFiles } = parts.options
  const certificates = [measureCertificates(acme, showsNames), measureCertificateFiles(listCertificateFiles)]
  const pieces = [
    ...own,
    ...others,
    ...control,
    disks,
    await measureDiskUsers(parts.options, showsNames),
    ...certificates,
  ]
  const { exchange, context } = call.env
  const headers = parts.ownAnswers.headersOf(context)
  sendMetricsPage(exchange, pieces, { showsNames, headers, cid: context.cid, log: parts.options.log })
  return takenOver()
}

/** Detects Prometheus by its `accept` header. Browsers and curl do not ask for these formats. */
function wantsPrometheus(call: ApiCall): boolean {
  const accept = call.env.exchange.head.get('accept') ?? ''
  return /application\/openmetrics-text|text\/plain;\s*version=0\.0\.4/.test(accept)
}

interface Selection {
  readonly serviceId: string | undefined
  readonly hasServices: boolean
  readonly hasJvm: boolean
}

function renderTree(parts: ApiParts, { serviceId, hasServices, hasJvm }: Selection): Record<string, unknown> {
  const nowMs = performance.now()
  const jvm = { jvm: renderJvm() }
  if (serviceId !== undefined) {
    const runtime = parts.table.get(serviceId)
    const services = runtime === undefined ? {} : { [serviceId]: renderServiceMetrics(runtime, nowMs) }
    return { ...(hasJvm ? jvm : {}), services }
  }
  const waiter = renderWaiterMetrics(parts, nowMs)
  if (!hasServices) return { ...(hasJvm ? jvm : {}), waiter }
  const services = [...parts.table.values()].map(runtime => [runtime.id, renderServiceMetrics(runtime, nowMs)] as const)
  return { ...jvm, services: Object.fromEntries(services), waiter }
}
