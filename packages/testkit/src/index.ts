/**
 * The helpers that the tests of all packages share: the *kitchen* (a test backend whose behaviour and faults are
 * controlled by `x-kitchen-` headers), a hello-world backend that starts in milliseconds, clients that expose every
 * byte, and functions that wait for events instead of sleeping. Nothing here runs in production.
 */
export { backendCommand } from './backend-command.ts'
export { type CertificateWish, makeCertificate, type TestCertificate } from './certificates.ts'
export { type FastKitchen, fastKitchenCommand, listFastKitchens } from './fast-kitchen/fast-kitchen.ts'
export { FREE_BYTES, runOnFullDisk } from './full-disk.ts'
export { createSigningKey, type SigningKey, TestIdentityProvider, type TokenWish } from './identity-provider.ts'
export type { KitchenState } from './kitchen/context.ts'
export { createKitchen, type Kitchen, type KitchenPorts } from './kitchen/kitchen.ts'
export { type KitchenOptions, kitchenDefaults, parseKitchenFlags } from './kitchen/options.ts'
export { measureStart, type StartTimes } from './measure-start.ts'
export { connectRaw, type RawConnection, type RawExchange, type RawTarget, rawRequest } from './raw-client.ts'
export { type ParseContext, type ParsedResponse, parseRawResponse, type RawResponse } from './raw-response.ts'
export { request, type TestRequest, type TestResponse } from './request.ts'
export { kitchenCommand, type StartedKitchen, type StartKitchenOptions, startKitchen } from './start-kitchen.ts'
export { createTestLogger, type LogRecord, type TestLogger } from './test-logger.ts'
export {
  createRecorder,
  eventually,
  type Recorder,
  type WaitOptions,
  waitForEvent,
  waitForLine,
  within,
} from './wait.ts'
export { type ClaimedPorts, claimPorts } from './waiter/claim-ports.ts'
export { freePort } from './waiter/free-port.ts'
export { type Guard, startGuard } from './waiter/guard.ts'
export { guestEnvironment, isOpenToAll } from './waiter/guests.ts'
export { makeZombie, type Zombie } from './waiter/make-zombie.ts'
export { isRunning, type ListedProcess, listProcesses, residentBytes } from './waiter/processes.ts'
export {
  findNode,
  type ReadyLine,
  runWaiter,
  type StartedWaiter,
  type StartWaiterOptions,
  startWaiter,
  type WaiterRun,
} from './waiter/start-waiter.ts'
