import type { SealedBox } from '@waiter/auth'
import type { AuthorizationMode } from '@waiter/services'
import { LOCATION_CHARS_MAX } from './async-location.ts'

/** The kind of an asynchronous request URL. */
export type AsyncAbout = 'status' | 'result'

/** The data that lets any router continue an asynchronous request that another router accepted. */
export interface AsyncTicket {
  readonly requestId: string
  /** The router that holds the request's slot. */
  readonly routerId: string
  readonly serviceId: string
  readonly instanceId: string
  /** Path and query on the instance. */
  readonly location: string
  /** The wall-clock time at which the request was accepted. */
  readonly acceptedAtMs: number
  readonly requestTimeoutMs: number
  readonly checkIntervalMs: number
  /** True if the token disables authentication. */
  readonly isOpen: boolean
  /** True if the token lets any permitted user start its service. */
  readonly isPreauthorized: boolean
  /** The name of the token if it is the service's only source; otherwise empty. Absent in tickets up to 0.2.0. */
  readonly token?: string
  readonly authorizationMode?: AuthorizationMode
}

const PREFIX = '/waiter-async/v2/'
/**
 * The maximum length of a ticket (the encrypted part of an asynchronous request's URL), which holds one location and a
 * few ids.
 */
export const TICKET_CHARS_MAX = 8_192

/**
 * Builds and parses the URLs of asynchronous requests: `/waiter-async/v2/status/<request id>/<ticket><path>?<query>`.
 * The ticket is encrypted, so clients can neither see the instance's address nor forge one. The path and query are
 * there for readability and for relative links. A client may add to the query, but change nothing else.
 */
export class AsyncTickets {
  readonly #box: SealedBox

  constructor(box: SealedBox) {
    this.#box = box
  }

  urlOf(about: AsyncAbout, ticket: AsyncTicket): string {
    return `${PREFIX}${about}/${ticket.requestId}/${this.#box.seal(ticket, about)}${ticket.location}`
  }

  /** Parses the ticket in a URL, with the location as the client requests it. Returns undefined for an invalid URL. */
  read(path: string, query: string | null): { readonly about: AsyncAbout; readonly ticket: AsyncTicket } | undefined {
    const [, about, requestId, sealed, rest = ''] =
      /^\/waiter-async\/v2\/(status|result)\/([^/]{1,256})\/([^/]+)(\/.*)$/.exec(path) ?? []
    if (sealed === undefined || !isAbout(about) || rest.length > LOCATION_CHARS_MAX) return undefined
    const ticket = this.#box.open(sealed, about) as AsyncTicket | undefined
    if (ticket === undefined || ticket.requestId !== requestId) return undefined
    const location = query === null ? rest : `${rest}?${query}`
    return isExtension(ticket.location, location) ? { about, ticket: { ...ticket, location } } : undefined
  }
}

function isAbout(about: string | undefined): about is AsyncAbout {
  return about === 'status' || about === 'result'
}

function isExtension(issued: string, asked: string): boolean {
  return asked === issued || asked.startsWith(`${issued}${issued.includes('?') ? '&' : '?'}`)
}
