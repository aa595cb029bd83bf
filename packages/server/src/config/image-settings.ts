import { parseImageReference } from '@waiter/services/images'
import { z } from 'zod'
import { integer, positive } from './schema-parts.ts'

const DAY_SECS = 86_400

function isLocalEntry(entry: string): boolean {
  return parseImageReference(entry.replace(/\*$/, 'x')) !== undefined && !/@|:[^/]*$/.test(entry)
}

/** The keys of `scheduler-config.containers` that are about images. */
export const imageSettings = {
  'local-images': z
    .array(z.string().refine(isLocalEntry, 'the name of an image without a tag, or the start of such names and a *'))
    .max(1_000)
    .default([])
    .describe("The engine's own images that [every user may run](images.md#who-may-run-an-image)."),
  'pull-timeout-secs': integer({ min: 1, max: DAY_SECS, default: 900 }, 'The limit on the time of one pull.'),
  'image-bytes-max': positive(20 * 2 ** 30, 'The limit on the size of a pulled image.'),
  'unused-image-secs': positive(3_600, 'How long a pulled image stays after [its last use](images.md#clean-up).'),
}
