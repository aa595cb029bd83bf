/** Replaces a running Waiter without losing requests: `waiter supervise` and `waiter reload`. Loads none of the server. */
export { requestReload } from './reload-socket.ts'
export { supervise } from './supervise.ts'
