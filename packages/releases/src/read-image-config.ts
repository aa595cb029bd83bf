import { entries } from 'tar/core/raw'
import type { Bytes } from './read-archive.ts'

const CONFIG_FILE = /^[0-9a-f]{64}\.json$/
const CONFIG_BYTES_MAX = 8 * 1024 * 1024

/** Returns the text of the configuration in the archive of one image, as Podman saves it. Undefined if it has none. */
export async function readImageConfig(tar: Bytes): Promise<string | undefined> {
  let text: string | undefined
  for await (const entry of entries(tar, { strict: true, codecs: [] }))
    if (CONFIG_FILE.test(entry.path) && entry.size <= CONFIG_BYTES_MAX) text = await entry.text()
  return text
}
