import { defaultTextMapGetter, type HrTime, ROOT_CONTEXT, SpanKind, SpanStatusCode, trace } from '@opentelemetry/api'
import { millisToHrTime, W3CTraceContextPropagator } from '@opentelemetry/core'
import { OTLPTraceExporter } from '@opentelemetry/exporter-trace-otlp-proto'
import {
  BatchSpanProcessor,
  ParentBasedSampler,
  TraceIdRatioBasedSampler,
  TracerProvider,
} from '@opentelemetry/sdk-trace'
import type { Tracer } from '@waiter/router'
import { BATCHING, type OtlpOptions, setUpOtlp } from './otlp.ts'

/** Truncates span attributes, because clients control paths and hosts, and thousands of spans may be queued. */
const ATTRIBUTE_CHARS_MAX = 512

/** Exports the spans of requests with the OpenTelemetry SDK. */
export function createOtlpTracer(options: OtlpOptions, sampleRatio: number): Tracer {
  const { exporter, resource, warn } = setUpOtlp('traces', options)
  const provider = new TracerProvider({
    resource,
    sampler: new ParentBasedSampler({ root: new TraceIdRatioBasedSampler(sampleRatio) }),
    spanLimits: { attributeValueLengthLimit: ATTRIBUTE_CHARS_MAX },
    spanProcessors: [new BatchSpanProcessor({ ...BATCHING, exporter: new OTLPTraceExporter(exporter) })],
  })
  const tracer = provider.getTracer('waiter')
  const propagator = new W3CTraceContextPropagator()
  return {
    close: () => provider.shutdown().catch(warn),
    begin: (arrivedAtMs, traceparent, tracestate) => {
      const offsetMs = Date.now() - performance.now()
      const at = (timeMs: number): HrTime => millisToHrTime(timeMs + offsetMs)
      const parent = propagator.extract(ROOT_CONTEXT, { traceparent, tracestate }, defaultTextMapGetter)
      const span = tracer.startSpan('request', { kind: SpanKind.SERVER, startTime: at(arrivedAtMs) }, parent)
      const { traceId, spanId, traceFlags } = span.spanContext()
      return {
        traceparent: `00-${traceId}-${spanId}-${traceFlags.toString(16).padStart(2, '0')}`,
        isRecording: () => span.isRecording(),
        end: ({ name, cid, endedAtMs, attributes, errorType, phases }) => {
          const common = { 'x-cid': cid }
          const context = trace.setSpan(parent, span)
          for (const [phase, fromMs, toMs] of phases)
            tracer.startSpan(phase, { startTime: at(fromMs), attributes: common }, context).end(at(toMs))
          span.updateName(name).setAttributes({ ...attributes, ...common, 'error.type': errorType })
          if (errorType !== undefined) span.setStatus({ code: SpanStatusCode.ERROR })
          span.end(at(endedAtMs))
        },
      }
    },
  }
}
