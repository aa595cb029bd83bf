import type { LeaderSettings, SuccessionSettings } from '@waiter/leader'
import { DEFAULT_BROKEN_SERVICE, DEFAULT_SCALE_LIMITS, DEFAULT_TAKEOVER } from '@waiter/scaling'
import { type ContactLimits, STOP_GRACE_MS_MIN } from '@waiter/schedulers'
import { PROBATION_MS } from '@waiter/services'
import type { Settings } from '../config/schema.ts'
import { toCapacity } from '../config/services-config.ts'
import { instanceNetworkOf } from '../host.ts'
import type { HostContext } from '../process/messages.ts'

/**
 * How long a new leader waits before it treats any instance as surplus. The wait lets the routers reconnect to the new
 * leader, which they do within a second.
 */
const SETTLE_MS = 5_000
/**
 * The rollout settings for a service's new version. It is compared with the previous version for ten minutes, and the
 * previous version keeps its instances for one minute in case of a rollback.
 */
const SUCCESSION: SuccessionSettings = {
  takeover: DEFAULT_TAKEOVER,
  probationMs: PROBATION_MS,
  holdMs: 60_000,
}

/** Returns the timeouts after which the leader considers an unresponsive host lost, and then dead. */
export function toContactLimits({ 'scheduler-config': { hosts } }: Settings): ContactLimits {
  return { lostAfterMs: hosts['lost-after-ms'], givenUpAfterMs: hosts['given-up-after-ms'] }
}

/** The leader's part of the configuration. */
export function toLeaderSettings(settings: Settings, host: HostContext): LeaderSettings {
  const { scaling } = settings
  // `minHosts` is the number of hosts on which a service must fail before it counts as broken. On a single machine,
  // instances get simulated host addresses, so the configured number applies (undefined here). If instances use the
  // real addresses of their hosts, failures on one host are enough.
  const minHosts = instanceNetworkOf(host).network === undefined ? undefined : 1
  return {
    decisionFloorMs: scaling['decision-floor-ms'],
    decisionIntervalMs: scaling['autoscaler-interval-ms'],
    routerDeadAfterMs: scaling['router-dead-after-ms'],
    drainTimeoutMs: scaling['drain-timeout-ms'],
    settleMs: SETTLE_MS,
    killGraceMsMin: STOP_GRACE_MS_MIN,
    suspectAfterFailures: settings['ejection-config']['expiry-threshold'],
    deploymentError: {
      minFailedInstances: settings['deployment-error-config']['min-failed-instances'],
      minHosts: minHosts ?? settings['deployment-error-config']['min-hosts'],
    },
    brokenService: { ...DEFAULT_BROKEN_SERVICE, ...(minHosts === undefined ? {} : { minHosts }) },
    capacity: toCapacity(scaling),
    standbyMemMb: scaling['standby-mem'],
    succession: SUCCESSION,
    limits: {
      ...DEFAULT_SCALE_LIMITS,
      quantumCpus: scaling['quanta-constraints'].cpus,
      quantumMemMb: scaling['quanta-constraints'].mem,
    },
  }
}
