import { attempt } from '@waiter/base'

/** Parses JSON. Returns undefined if the text is invalid. */
export function parseJson(text: string): unknown {
  return attempt(() => JSON.parse(text))
}
