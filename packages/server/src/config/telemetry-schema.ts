import { z } from 'zod'
import { section } from './schema-parts.ts'

const MIB = 1024 * 1024

export const instanceLogs = section('The [output of instances](logs.md) that run as processes.', {
  'retention-days': z.number().min(0.01).max(3_650).default(7).describe('How long output is kept.'),
  'service-bytes-max': z
    .int()
    .min(MIB)
    .default(32 * MIB)
    .describe('How much output of one service a host keeps.'),
  'host-bytes-max': z
    .int()
    .min(MIB)
    .default(1024 * MIB)
    .describe('How much output of all services a host keeps.'),
})
