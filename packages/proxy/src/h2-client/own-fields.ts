import { WaiterError } from '@waiter/base'
import type { RequestHead } from '../contract/exchange.ts'
import type { EngineContext } from '../engine/engine-context.ts'
import { isEngineField } from '../engine/own-response.ts'
import { HeaderField, type RefusalPage } from '../h2/index.ts'
import { statusField } from '../relay/fields.ts'

/**
 * Renders the head of a response that the proxy generates.
 *
 * @throws {WaiterError} WTR_BAD_HEADER if a header is reserved for the engine. Headers that are invalid in HTTP/2 are
 * rejected later, when they are sent.
 */
export function renderOwnFields(
  context: EngineContext,
  { status, headers }: { status: number; headers: readonly (readonly [name: string, value: string])[] },
): HeaderField[] {
  if (!Number.isInteger(status) || status < 200 || status > 599) {
    throw new WaiterError(`${status} is no final HTTP status`, { code: 'WTR_BAD_HEADER' })
  }
  const fields = [statusField(status), new HeaderField('date', context.httpDate())]
  for (const [name, value] of headers) {
    const lowerName = name.toLowerCase()
    if (isEngineField(lowerName)) {
      throw new WaiterError(`the field ${name} is set by the proxy engine`, { code: 'WTR_BAD_HEADER' })
    }
    fields.push(new HeaderField(lowerName, value))
  }
  return fields
}

/** Renders the response for a request that the engine itself refuses. */
export function renderRefusalPage(
  context: EngineContext,
  { status, message, head }: { status: number; message: string; head: RequestHead | null },
): RefusalPage {
  const page = context.renderError(status, message, head)
  const [, ...fields] = renderOwnFields(context, { status, headers: page.headers })
  return { fields, body: Buffer.from(page.body, 'utf8') }
}
