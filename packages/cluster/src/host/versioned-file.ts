import { readFileSync } from 'node:fs'
import { refuseNewerFormat, WaiterError } from '@waiter/base'
import { replaceFile } from '@waiter/base/node'
import type * as z from 'zod/mini'

/**
 * The format version of the JSON files at the top of the data directory. The version in `host.json` also applies to the
 * whole directory.
 */
const FORMAT = 1

/**
 * Reads a JSON file of the data directory.
 *
 * @param advice what to do if it is damaged
 * @throws WaiterError WTR_NEWER_FORMAT, or WTR_DATA_DIR if it is damaged
 */
export function readVersionedFile<Content extends { readonly format: typeof FORMAT }>(
  file: string,
  schema: z.ZodMiniType<Content>,
  advice: string,
): Content {
  try {
    const content: unknown = JSON.parse(readFileSync(file, 'utf8'))
    refuseNewerFormat(file, content, FORMAT)
    return schema.parse(content)
  } catch (error) {
    if (error instanceof WaiterError) throw error
    throw new WaiterError(`${file} is damaged: ${advice}`, { code: 'WTR_DATA_DIR', cause: error })
  }
}

/** Replaces a JSON file of the data directory atomically and durably. Only its owner can read it. */
export function writeVersionedFile(file: string, content: { readonly format: typeof FORMAT }, indent?: number): void {
  replaceFile(file, `${JSON.stringify(content, undefined, indent)}\n`, { mode: 0o600, isDurable: true, reserve: 'all' })
}
