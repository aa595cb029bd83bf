import { WaiterError } from '@waiter/base'
import type { Settings } from '../config/schema.ts'
import { isLoopback } from '../host.ts'
import { ownUserName } from '../own-user.ts'

/** A warning for the operator about who may use this Waiter. */
export interface OpenAccess {
  /** The problem in one sentence. It is also logged. */
  readonly problem: string
  /** The possible fixes, one per line. */
  readonly mends: readonly string[]
}

/** Returns a warning if Waiter is reachable remotely without authentication. */
export function findOpenAccess(settings: Settings): OpenAccess | undefined {
  const { host, 'authenticator-config': authenticator } = settings
  if (authenticator.kind !== 'one-user' || isLoopback(host)) return undefined
  return {
    problem:
      `anyone who can reach this Waiter (host: ${host}) can run commands on this machine as ${ownUserName()}. ` +
      'It asks nobody to log in, because authenticator-config.kind is one-user.',
    mends: [
      'have users log in: set authenticator-config.kind to api-keys, trusted-header or jwt (docs/operations/security.md)',
      'listen on this machine only: --host 127.0.0.1',
      'let only trusted machines through with a firewall, and set authenticator-config.one-user.allow-remote-access to ' +
        'true (WAITER_AUTHENTICATOR_CONFIG__ONE_USER__ALLOW_REMOTE_ACCESS=true)',
    ],
  }
}

/**
 * Refuses open access unless the configuration allows it. This is for new installations: existing ones must start after an
 * upgrade, so they only get the warning.
 *
 * @throws WaiterError WTR_CONFIG
 */
export function refuseOpenAccess(settings: Settings): void {
  const access = findOpenAccess(settings)
  if (access === undefined || settings['authenticator-config']['one-user']['allow-remote-access']) return
  const lines = [`refusing to start: ${access.problem}`, 'Do one of these:', ...access.mends.map(mend => `  - ${mend}`)]
  throw new WaiterError(lines.join('\n'), { code: 'WTR_CONFIG' })
}
