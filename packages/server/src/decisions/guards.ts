/**
 * All matters that an operator may have to decide. Each start and each reload asks these guards before it touches the
 * data directory or a running Waiter, and so does `waiter up --check`.
 */
import { hasLogins } from '../config/login-defaults.ts'
import type { Settings } from '../config/schema.ts'
import { type Guard, lineToAdd } from './decision.ts'
import { guardTrustedHeader } from './forged-header.ts'
import { GUESTS } from './guests.ts'
import { findOpenAccess } from './open-access.ts'
import { guardOpenPorts } from './open-ports.ts'
import { guardPublicAddress } from './public-address.ts'
import { SHARED_ACCOUNT } from './shared-account.ts'
import { TRUSTED_DOMAIN } from './trusted-domain.ts'

const REMOTE_ACCESS: Guard = {
  key: 'authenticator-config.one-user.allow-remote-access',
  applies: settings => !settings['authenticator-config']['one-user']['allow-remote-access'],
  ask: ({ settings }) => findOpenAccess(settings),
}

const PUBLIC_METRICS: Guard = {
  key: 'authenticator-config.public-metrics',
  applies: hasLogins,
  ask({ settings, listRequests }, isChange) {
    if (!isChange || settings['authenticator-config']['public-metrics'] !== undefined) return undefined
    if (!listRequests().some(one => one.path === '/metrics' && one.status === 200 && one.principal === undefined))
      return undefined
    return {
      problem: '/metrics now needs a login by default, and the request log shows a scraper that may have none.',
      choices: [
        `give the scraper an API key (docs/operations/monitoring.md), and ${lineToAdd(this.key, false)}`,
        `let everybody read the metrics, which name your services: ${lineToAdd(this.key, true)}`,
      ],
    }
  },
}

function hasContainersAndLogins(settings: Settings): boolean {
  return hasLogins(settings) && settings['scheduler-config'].containers !== undefined
}

const ALLOW_COMMANDS: Guard = {
  key: 'scheduler-config.containers.allow-commands',
  applies: hasContainersAndLogins,
  ask({ settings }, isChange) {
    if (!isChange || settings['scheduler-config'].containers?.['allow-commands'] !== undefined) return undefined
    return {
      problem:
        'with logins and containers, only services with an image run by default, and this host may have others. ' +
        "These can reach every container, and can open the engine's socket if they run under Waiter's account.",
      choices: [
        `run only images: ${lineToAdd(this.key, false)}`,
        `go on running services without an image: ${lineToAdd(this.key, true)}`,
      ],
    }
  },
}

const SEPARATE_OWNERS: Guard = {
  key: 'scheduler-config.containers.separate-owners',
  applies: hasContainersAndLogins,
  ask({ settings }, isChange) {
    if (!isChange || settings['scheduler-config'].containers?.['separate-owners'] !== undefined) return undefined
    return {
      problem:
        'with logins, containers of different owners cannot connect to each other by default, ' +
        'and services of this host may rely on that connection.',
      choices: [
        `separate them, which needs Docker or Podman 4.2: ${lineToAdd(this.key, true)}`,
        `let them connect, past Waiter's logins: ${lineToAdd(this.key, false)}`,
      ],
    }
  },
}

export const GUARDS: readonly Guard[] = [
  REMOTE_ACCESS,
  guardPublicAddress(),
  SHARED_ACCOUNT,
  guardOpenPorts(),
  guardTrustedHeader(),
  TRUSTED_DOMAIN,
  GUESTS,
  PUBLIC_METRICS,
  ALLOW_COMMANDS,
  SEPARATE_OWNERS,
]
