import { type AuthenticationSettings, createSealedBox } from '@waiter/auth'
import type { Logger } from '@waiter/base'
import { systemClock } from '@waiter/base/node'
import { nextRequestId } from '../client/request-context.ts'
import { askStatus } from './ask-status.ts'
import { AsyncRequests } from './async-requests.ts'
import { AsyncTickets, TICKET_CHARS_MAX } from './async-tickets.ts'

/** Creates a router's tracker of asynchronous requests, with the system clocks and the key that encrypts tickets. */
export function createAsyncRequests(options: {
  readonly routerId: string
  readonly authentication: AuthenticationSettings
  readonly log: Logger
}): AsyncRequests {
  const box = createSealedBox({ ...options.authentication, purpose: 'async request', charsMax: TICKET_CHARS_MAX })
  return new AsyncRequests({
    routerId: options.routerId,
    tickets: new AsyncTickets(box),
    clock: systemClock,
    askStatus,
    nextId: nextRequestId,
    log: options.log,
  })
}
