/**
 * Replaces a running Waiter without dropping requests (`waiter supervise`, `waiter reload`). It imports no server code.
 */
export { THIS_RELEASE } from './protocol.ts'
export { requestReload } from './reload-socket.ts'
export { supervise } from './supervise.ts'
