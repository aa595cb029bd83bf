import type { BackendProtocol } from '@waiter/proxy'
import { type Descriptor, isOpenVersion } from '@waiter/services'
import { VARY } from '../errors/own-answers.ts'
import { joinLines } from '../http/headers.ts'

/** With these headers, one URL leads to several versions. */
const VARY_BY_VERSION = 'origin, x-waiter-token, x-waiter-version'

/** Returns a function that finds the response lines which all requests for a descriptor get. All are rendered in advance. */
export function createResponseLines(
  renderHeader: (name: string, value: string) => string,
  viaOf: (httpVersion: string) => string,
): (protocol: BackendProtocol, descriptor: Descriptor) => string {
  const render = (httpVersion: string) => {
    const via = renderHeader('via', viaOf(httpVersion))
    const tagged = joinLines(via, renderHeader('vary', VARY_BY_VERSION))
    const open = joinLines(tagged, renderHeader('x-robots-tag', 'noindex'))
    // A shared cache would give the pages of a closed version to everybody.
    const closed = joinLines(open, renderHeader('cache-control', 'private'))
    return { plain: joinLines(via, renderHeader(...VARY)), tagged, open, closed }
  }
  const [overHttp1, overHttp2] = [render('1.1'), render('2.0')]
  return (protocol, { discovery: { version, records } }) => {
    const lines = protocol === 'h2' || protocol === 'h2c' ? overHttp2 : overHttp1
    if (version?.found !== undefined) return isOpenVersion(version.found) ? lines.open : lines.closed
    return records[0]?.record['version-tags']?.live.length ? lines.tagged : lines.plain
  }
}
