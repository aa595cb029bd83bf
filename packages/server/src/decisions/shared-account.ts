import { allowsCommands, hasLogins } from '../config/login-defaults.ts'
import { usesOwnHosts } from '../config/platforms.ts'
import { type Guard, lineToAdd } from './decision.ts'

/** Logins keep nobody apart while every service can read the secret from which they are made. */
export const SHARED_ACCOUNT: Guard = {
  key: 'scheduler-config.process.share-account',
  applies: settings => hasLogins(settings) && usesOwnHosts(settings) && allowsCommands(settings),
  ask({ settings, roles, isRoot }) {
    if (isRoot || roles === 'router' || settings['scheduler-config'].process['share-account']) return undefined
    return {
      problem:
        "root does not run Waiter, so all services would run under Waiter's own account. Each could read the cluster " +
        'secret and the files of the others, and log in as any user.',
      choices: [
        'let root run Waiter, as `waiter setup` does (docs/operations/one-server.md#separate-the-accounts)',
        `if you trust all services with the rights of an administrator: ${lineToAdd(this.key, true)} ` +
          '(WAITER_SCHEDULER_CONFIG__PROCESS__SHARE_ACCOUNT=true)',
      ],
    }
  },
}
