import { withBrackets } from '@waiter/base'
import type { ForwardTarget } from '../contract/exchange.ts'
import { Framing } from '../h1/body-decoder.ts'
import { renderRequestHead, renderResponseHead } from '../h1/head-writer.ts'
import type { ResponseHead } from '../h1/response-head.ts'
import type { UpstreamConnection } from '../upstream/upstream-connection.ts'
import type { DirectBackend, DirectClient } from './direct-client.ts'
import { TEXT_WRITE_BYTES_MAX } from './http1-client-side.ts'
import { Http1UpstreamSide } from './http1-upstream-side.ts'
import { renameInHead } from './renamed-host.ts'
import { settleResponseLines } from './replaced-location.ts'
import { idLineOf } from './request-id.ts'
import type { RelayUpstreamHandler } from './sides.ts'

const UPGRADE_REQUIRED = 426

/**
 * The backend side of a relay between two HTTP/1.x peers. Heads are forwarded as slices, and bodies keep their framing.
 * `DirectClient` is the client side.
 */
export class DirectUpstream extends Http1UpstreamSide<string> implements DirectBackend {
  readonly #front: DirectClient

  constructor(front: DirectClient, target: ForwardTarget, handler: RelayUpstreamHandler<string>) {
    super(front.client.context, target, handler)
    this.#front = front
    front.backend = this
  }

  protected expectResponse(connection: UpstreamConnection): void {
    const { method, minorVersion, bodyKind } = this.#front.head
    const hasBody = bodyKind !== 'none'
    connection.begin(this, { isHeadRequest: method === 'HEAD', hasBody, payloadOnly: minorVersion === 0 })
  }

  protected writeHead(): void {
    const { host, port, requestTarget, extraRequestHead, requestId, renamedHost } = this.target
    const { client, head } = this.#front
    // An HTTP/1.0 request may come without a Host header, so use the backend's address in that case.
    const authority = head.authority === '' ? `${withBrackets(host)}:${port}` : head.authority
    const policy = this.context.policy.hiding(this.target.hiddenCookies)
    this.text = renderRequestHead(head, policy, extraRequestHead + idLineOf(requestId), authority, requestTarget)
    if (renamedHost !== undefined) this.text = renameInHead(this.text, renamedHost)
    if (client.body.isComplete) this.flush()
  }

  sendBody(bytes: Buffer, start: number, end: number): void {
    const { connection } = this
    if (connection === null) return
    if (this.text === '' || this.text.length + end - start > TEXT_WRITE_BYTES_MAX) {
      this.flushWith(connection, bytes, start, end)
      return
    }
    this.text += bytes.toString('latin1', start, end)
    this.flush()
  }

  /** Trailers are not forwarded: an HTTP/1.1 backend may merge them into the head, which bypasses the header policy. */
  sendEnd(): void {
    const { decoder } = this.#front.client.body
    if (decoder.framing !== Framing.CHUNKED || decoder.hasRelayedEnd) return
    this.text += '\r\n'
    this.flush()
  }

  onHead(head: ResponseHead): void {
    if (head.status === 101 && this.#front.head.isUpgrade && head.hasUpgrade) {
      this.connection!.enterTunnel()
      this.handler.onUpgraded(this, head.upgradeProtocol)
    } else this.handler.onHead(this)
  }

  onEnd(): void {
    this.handler.onEnd(null)
  }

  override onReadDone(): void {
    this.#front.flush()
    super.onReadDone()
  }

  render(target: ForwardTarget | null): string {
    const { head } = this.connection!
    let lines = target === null ? '' : settleResponseLines(target, head)
    // Upgrade is a hop-by-hop field, but the client needs the one in a 426 response (RFC 9110 §15.5.22).
    if (head.status === UPGRADE_REQUIRED && head.upgradeProtocol !== '')
      lines += `connection: upgrade\r\nupgrade: ${head.upgradeProtocol}\r\n`
    return renderResponseHead(head, this.context.policy.hiding(this.target.hiddenCookies), lines)
  }
}
