import { findAddressProblem } from '@waiter/router/settings'
import { z } from 'zod'

export const userName = z.string().min(1).max(256)
export const ms = (fallback: number, meaning: string) => z.int().min(0).default(fallback).describe(meaning)
export const positive = (fallback: number, meaning: string) => z.int().min(1).default(fallback).describe(meaning)
export const flag = (fallback: boolean, meaning: string) => z.boolean().default(fallback).describe(meaning)

/** Creates the schema of a switch whose default depends on other keys. */
export const optionalFlag = (meaning: string) => z.boolean().optional().describe(meaning)

/** Both ends are included. */
interface Range {
  readonly min: number
  readonly max?: number
}

const within = ({ min, max }: Range) => (max === undefined ? z.int().min(min) : z.int().min(min).max(max))

/** Creates the schema of a whole number in a range. */
export const integer = (range: Range & { readonly default: number }, meaning: string) =>
  within(range).default(range.default).describe(meaning)

export const optionalInteger = (range: Range, meaning: string) => within(range).optional().describe(meaning)

/** Creates the schema of a text that may be absent, but not empty. */
export function optionalText(meaning: string, { charsMax }: { charsMax?: number } = {}) {
  const text = z.string().min(1)
  return (charsMax === undefined ? text : text.max(charsMax)).optional().describe(meaning)
}

/** Creates the schema of a section whose keys are all optional. */
export const section = <Shape extends z.core.$ZodShape>(meaning: string, shape: Shape) =>
  z
    .strictObject(shape)
    .prefault({} as never)
    .describe(meaning)

export const httpUrl = (example: string) =>
  z
    .string()
    .refine(
      url => /^https?:\/\/[^@?#]+$/.test(url) && URL.canParse(url),
      `a URL without a password, such as ${example}`,
    )

export const headerName = z
  .string()
  .regex(/^[A-Za-z0-9-]{1,64}$/, 'a header name: letters, digits and dashes, at most 64')

/** A list of IP addresses and CIDR ranges. */
export const addresses = z
  .array(z.string().max(64))
  .max(1_024)
  .superRefine((entries, context) => {
    const problem = findAddressProblem(entries)
    if (problem !== undefined) context.addIssue({ code: 'custom', message: problem })
  })
  .default([])
