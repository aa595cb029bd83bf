import type { Settings } from '../config/schema.ts'
import { isLoopback } from '../host.ts'
import { ownUserName } from '../own-user.ts'

/** A warning for the operator about who may use this Waiter. */
export interface OpenAccess {
  /** One sentence, for the log as well. */
  readonly problem: string
  /** What can be done, one way a line. */
  readonly mends: readonly string[]
}

/** Other machines reach this Waiter and it does not tell users apart: undefined when that is not so. */
export function findOpenAccess(settings: Settings): OpenAccess | undefined {
  const { host, 'authenticator-config': authenticator } = settings
  if (authenticator.kind !== 'one-user' || isLoopback(host)) return undefined
  return {
    problem:
      `anyone who can reach this Waiter (host: ${host}) can run commands on this machine as ${ownUserName()}. ` +
      'It asks nobody to log in, because authenticator-config.kind is one-user.',
    mends: [
      'have users log in: set authenticator-config.kind to api-keys, trusted-header or jwt (docs/security.md)',
      'listen on this machine only: --host 127.0.0.1',
      'let only trusted machines through with a firewall',
    ],
  }
}
