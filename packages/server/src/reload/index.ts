/** Replaces a running Waiter without losing requests: `waiter supervise` and `waiter reload`. Loads none of the server. */
export { THIS_RELEASE } from './protocol.ts'
export { requestReload } from './reload-socket.ts'
export { supervise } from './supervise.ts'
