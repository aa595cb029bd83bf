import { z } from 'zod'

/** The response of `/state/…`: the responding router's id, and its state. */
export const stateSchema: z.ZodType = z.strictObject({ 'router-id': z.string(), state: z.looseObject({}) })

/** The response of `/state`, which lists the available sections. */
export const stateIndexSchema: z.ZodType = z.strictObject({
  details: z.record(z.string(), z.string()),
  'router-id': z.string(),
  routers: z.record(z.string(), z.string()),
})
