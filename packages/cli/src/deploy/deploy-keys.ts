import type { JsonObject } from '../documents/json-document.ts'

/** The token key that lists the keys which the folder has set. It is no service parameter, so it restarts nothing. */
export const RECORD = 'deploy-keys'

/** Lists the keys that the last deployment took from the folder or the image. */
export function readRecord({ [RECORD]: recorded }: JsonObject): readonly string[] {
  return Array.isArray(recorded) ? recorded.map(String) : []
}
