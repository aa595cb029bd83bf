import type { TestResponse } from '@waiter/testkit'
import type { Description } from '../../../test/support/services.ts'
import type { Address } from '../../no-tuning/listen.ts'
import type { Contestant } from './contestants.ts'

/** A running Waiter, on this machine or in the test cluster. */
export interface Stage {
  readonly routers: readonly Address[]
  /** The address at which instances reach the generator. */
  readonly generatorHost: string
  /** The address on which instances listen. */
  readonly instanceHost: string
  /** The first two numbers of the clients' IPv4 addresses. */
  readonly clientNetwork: string
  /** The command that runs `applications/server.mjs` in an instance. */
  readonly server: readonly string[]
  /** Returns the host name of the service that `create` makes for this name. */
  hostOf(name: string): string
  /** @param command a line of Bash */
  create(name: string, command: string, settings: Description): Promise<CreatedToken>
  /** Sends a GET to the API of one router. */
  ask(router: Address, path: string, signal?: AbortSignal): Promise<TestResponse>
  readLog(): Promise<string>
  /** Throws if an instance has lacked something that only other cases had taken from it. */
  requireRoom(): Promise<void>
}

/** A token whose service has never run. Disposing of it deletes the token and ends the instances. */
export interface CreatedToken extends AsyncDisposable {
  readonly token: string
  readonly id: string
}

/** One Waiter of each release that the contestants need. All cases share them. */
export interface Waiters extends AsyncDisposable {
  of(contestant: Contestant): Stage
}
