import { MIB } from '@waiter/base'
import { z } from 'zod'
import { flag, httpUrl, integer, section } from './schema-parts.ts'

const collector = (what: string) => ({
  'otlp-endpoint': httpUrl('http://localhost:4318')
    .optional()
    .describe(`The collector that gets ${what}, by OTLP over HTTP. Default: none.`),
  'otlp-headers': z
    .record(
      z.string().regex(/^[\w-]{1,128}$/, 'the name of a header'),
      z.string().regex(/^[ -~]{0,8192}$/, 'one line of ASCII'),
    )
    .optional()
    .describe('Headers for the collector, such as `authorization`.')
    .meta({ secret: true }),
})

export const tracing = section('[Traces](../operations/tracing.md) of requests.', {
  ...collector('the spans'),
  'sample-ratio': z
    .number()
    .min(0)
    .max(1)
    .default(1)
    .describe('The share of requests without a `traceparent` that are traced.'),
  'client-spans': flag(false, 'Add a client span for each attempt to reach an instance.'),
})

export const instanceLogs = section('The [output of instances](../operations/logs.md) that run as processes.', {
  'retention-days': z.number().min(0.01).max(3_650).default(7).describe('How long output is kept.'),
  'service-bytes-max': integer({ min: MIB, default: 32 * MIB }, 'How much output of one service a host keeps.'),
  'host-bytes-max': integer({ min: MIB, default: 1024 * MIB }, 'How much output of all services a host keeps.'),
  journal: flag(false, "Copy each line to Waiter's own log, which is the journal under systemd."),
  ...collector('each line'),
})
