import type { IncomingMessage } from 'node:http'
import { badRequest, StatusError } from '../status-error.ts'

const BODY_BYTES_MAX = 3 * 1024 * 1024

/** Reads a request's JSON body. Returns undefined if it has none. */
export async function readBody(request: IncomingMessage): Promise<unknown> {
  const pieces: Buffer[] = []
  let size = 0
  for await (const piece of request as AsyncIterable<Buffer>) {
    size += piece.length
    if (size > BODY_BYTES_MAX) {
      const message = `Request entity too large: limit is ${BODY_BYTES_MAX}`
      throw new StatusError(413, 'RequestEntityTooLarge', message)
    }
    pieces.push(piece)
  }
  if (size === 0) return undefined
  try {
    return JSON.parse(Buffer.concat(pieces).toString())
  } catch (error) {
    throw badRequest(`the object provided is unrecognized (must be of type Object): ${(error as Error).message}`)
  }
}
