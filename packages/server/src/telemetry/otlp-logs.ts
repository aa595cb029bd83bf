import { OTLPLogExporter } from '@opentelemetry/exporter-logs-otlp-proto'
import { BatchLogRecordProcessor, LoggerProvider } from '@opentelemetry/sdk-logs'
import type { LineSink } from './line-sink.ts'
import { BATCHING, type OtlpOptions, setUpOtlp } from './otlp.ts'

/** Exports the lines of instances as OpenTelemetry log records. */
export function createOtlpLineSink(options: OtlpOptions): LineSink {
  const { exporter, resource, warn } = setUpOtlp('logs', options)
  const processor = new BatchLogRecordProcessor({ ...BATCHING, exporter: new OTLPLogExporter(exporter) })
  const provider = new LoggerProvider({ resource, processors: [processor] })
  const logger = provider.getLogger('waiter')
  return {
    close: () => provider.shutdown().catch(warn),
    write: (body, origin) =>
      logger.emit({
        body,
        timestamp: new Date(origin.writtenAtMs),
        attributes: {
          'log.iostream': origin.stream,
          'waiter.service.id': origin.serviceId,
          'waiter.service.name': origin.serviceName,
          'waiter.service.version': origin.version,
          'waiter.instance.id': origin.instanceId,
        },
      }),
  }
}
