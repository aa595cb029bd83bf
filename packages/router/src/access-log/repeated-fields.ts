import type { Exchange } from '@waiter/proxy'
import type { LoggedIdentity, LoggedInstance, RequestType, ServiceLogPart } from './entries.ts'
import { key } from './fields.ts'
import { LineWriter, type Piece, ready } from './line-writer.ts'

const INSTANCES_REMEMBERED_MAX = 1_000
const PROTOCOLS: Readonly<Record<string, string>> = { '1.0': 'HTTP/1.0', '1.1': 'HTTP/1.1', '2.0': 'HTTP/2.0' }
export const NOTHING: Piece = ready('')

/**
 * Renders the groups of log fields that successive requests often share, and keeps the last piece of each group. With
 * many clients or services most requests differ from the previous one, so rendering must be cheap, too.
 */
export class RepeatedFields {
  readonly #isShort: boolean
  readonly #draft: LineWriter = new LineWriter()
  #client = { host: '', address: '', port: -1, json: NOTHING }
  #kind = { method: '', version: '', type: '', isSecure: false, count: -1, json: NOTHING }
  #sender: { readonly identity: LoggedIdentity | undefined; readonly json: Piece } = {
    identity: undefined,
    json: NOTHING,
  }
  #response: ResponseKind = { server: undefined, contentType: undefined, count: -1, json: NOTHING }

  constructor(isShort: boolean) {
    this.#isShort = isShort
  }

  /** Returns the client's address, and the host and port that it asked for. */
  clientOf({ head, remoteAddress, localPort }: Exchange): Piece {
    const last = this.#client
    if (last.host === head.authority && last.address === remoteAddress && last.port === localPort) return last.json
    const draft = this.#draft
    if (!this.#isShort) draft.wireField(KEY.host, head.authority)
    draft.textField(KEY.remoteAddress, remoteAddress)
    if (!this.#isShort) draft.intField(KEY.serverPort, localPort)
    this.#client = { host: head.authority, address: remoteAddress, port: localPort, json: draft.takePiece() }
    return this.#client.json
  }

  /** Returns the request's method, protocol and type. */
  kindOf({ head, isSecure }: Exchange, type: RequestType): Piece {
    const { method, httpVersion, fieldCount } = head
    const last = this.#kind
    const isSame = last.method === method && last.version === httpVersion && last.isSecure === isSecure
    if (isSame && last.type === type && last.count === fieldCount) return last.json
    const draft = this.#draft
    draft.wireField(KEY.method, method)
    if (!this.#isShort) {
      draft.textField(KEY.scheme, isSecure ? 'https' : 'http')
      draft.textField(KEY.requestType, type)
      draft.textField(KEY.clientProtocol, PROTOCOLS[httpVersion])
      draft.textField(KEY.internalProtocol, PROTOCOLS[httpVersion])
      draft.intField(KEY.requestHeaderCount, fieldCount)
    }
    this.#kind = { method, version: httpVersion, type, isSecure, count: fieldCount, json: draft.takePiece() }
    return this.#kind.json
  }

  senderOf(identity: LoggedIdentity | undefined): Piece {
    if (identity === undefined) return NOTHING
    if (this.#sender.identity === identity) return this.#sender.json
    const draft = this.#draft
    if (!this.#isShort) draft.textField(KEY.authenticationMethod, identity.method)
    draft.textField(KEY.principal, identity.principal)
    this.#sender = { identity, json: draft.takePiece() }
    return this.#sender.json
  }

  /** Returns the fields that the full format has for every response of a backend. */
  responseOf(server: string | undefined, contentType: string | undefined, count: number): Piece {
    const last = this.#response
    if (last.server === server && last.contentType === contentType && last.count === count) return last.json
    const draft = this.#draft
    draft.intField(KEY.responseHeaderCount, count)
    draft.wireField(KEY.server, server)
    draft.wireField(KEY.responseType, contentType)
    this.#response = { server, contentType, count, json: draft.takePiece() }
    return this.#response.json
  }

  /** Returns the fields of an instance. The service keeps them. */
  instanceOf(service: ServiceLogPart, instance: LoggedInstance): Piece {
    if (service.lastInstanceId !== instance.instanceId) service.lastInstanceJson = this.#findInstance(service, instance)
    service.lastInstanceId = instance.instanceId
    return service.lastInstanceJson
  }

  #findInstance({ instances, backendProto }: ServiceLogPart, { instanceId, host, port }: LoggedInstance): Piece {
    const known = instances.get(instanceId)
    if (known !== undefined) return known
    const draft = this.#draft
    if (!this.#isShort) draft.textField(KEY.instanceHost, host)
    draft.textField(KEY.instanceId, instanceId)
    if (!this.#isShort) {
      draft.intField(KEY.instancePort, port)
      draft.textField(KEY.instanceProto, backendProto)
      draft.textField(KEY.backendProtocol, backendProto.startsWith('h2') ? 'HTTP/2.0' : 'HTTP/1.1')
    }
    const json = draft.takePiece()
    if (instances.size >= INSTANCES_REMEMBERED_MAX) instances.clear()
    instances.set(instanceId, json)
    return json
  }
}

interface ResponseKind {
  readonly server: string | undefined
  readonly contentType: string | undefined
  readonly count: number
  readonly json: Piece
}

const KEY = {
  host: key('host'),
  remoteAddress: key('remote-addr'),
  serverPort: key('server-port'),
  method: key('method'),
  scheme: key('scheme'),
  requestType: key('request-type'),
  clientProtocol: key('client-protocol'),
  internalProtocol: key('internal-protocol'),
  requestHeaderCount: key('request-header-count'),
  authenticationMethod: key('authentication-method'),
  principal: key('principal'),
  responseHeaderCount: key('response-header-count'),
  server: key('server'),
  responseType: key('response-content-type'),
  instanceHost: key('instance-host'),
  instanceId: key('instance-id'),
  instancePort: key('instance-port'),
  instanceProto: key('instance-proto'),
  backendProtocol: key('backend-protocol'),
}
