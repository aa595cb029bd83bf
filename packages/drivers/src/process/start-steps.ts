import type { InstanceRecord } from '@waiter/schedulers'
import type { ServiceDefinition } from '@waiter/services'
import type { RelayPlan } from '../links/host-relay.ts'
import type { UserIdentity } from './accounts.ts'
import type { PrivateMount } from './dotless/private-mount.ts'

/** The service whose instances are about to start. */
export interface PendingStart {
  readonly definition: ServiceDefinition
  /** The account that the instances will run as. Null means Waiter's own. */
  readonly identity: UserIdentity | null
  /** True if instances start, and not a task. */
  readonly isInstance?: boolean
  /** True if the release step itself starts, so that there are no files of it to look for. */
  readonly isReleaseStep?: boolean
  /** True for a task for which the token's instance has stopped. */
  readonly isExclusive?: boolean
  /** The merged result of the steps before this one. */
  readonly earlier?: StartAdditions
}

/** The result of a start step. It is used for one batch of starts, and is never stored or reported. */
export interface StartAdditions {
  /** Variables that override the service's `env`. */
  readonly environment?: Readonly<Record<string, string>>
  /**
   * The directory in which `cmd` starts. Default: the instance's own directory, which remains its HOME. A container
   * gets it as a read-only mount.
   */
  readonly workingDirectory?: string
  /** The mount that shows a process its working directory at another path. */
  readonly mount?: PrivateMount
  /** The links for which each instance or task gets a relay. Their variables override all of the above. */
  readonly relay?: RelayPlan
  /** A line with which the stderr of a process instance begins. */
  readonly notice?: string
  /** The path of the service's data directory, which a container gets as a mount. */
  readonly dataDirectory?: string
  /** True if any user of a container can write to `dataDirectory`, so that the container keeps its image's `USER`. */
  readonly isOpenToImageUser?: true
  /** The folder for the kept paths of a container. Only Waiter can enter it. */
  readonly keptFolder?: string
  readonly keptMounts?: readonly { readonly source: string; readonly target: string }[]
  /** The id of the image in the host's container engine, such as `sha256:…`. A service with `image` needs it. */
  readonly image?: string
  /** Returns the `changedData` of an instance that has just become healthy, or has ended before that. */
  readonly findChangedData?: (isHealthy: boolean) => string | null
  /** Fields for the `extra` of the instances' records. Unlike the rest, they are stored and reported. */
  readonly extra?: InstanceRecord['extra']
}

/**
 * Asynchronous work that must be done before instances of a service are spawned, such as unpacking their code.
 *
 * The steps run in order, once for each batch of starts and never twice at once for one service. They delay no other
 * service, and their time does not count against the grace period. The scheduler does not wait for them when it stops
 * or deletes the service, so each step must limit its own duration.
 */
export interface StartStep {
  /** True if the step only brings the service's code to the host, or must come before that. It may run long before a start. */
  readonly fetchesCode?: true
  appliesTo(definition: ServiceDefinition): boolean
  /** Runs before this host accepts a service. @throws WaiterError WTR_UNFIT_HOST to make the leader choose another */
  checkHost?(definition: ServiceDefinition): Promise<void>
  /** @throws WaiterError its message is shown as the reason why no instance starts, and the steps are retried */
  prepare(start: PendingStart): Promise<StartAdditions>
  /** Runs when a user's task has ended, unless the control process that started it has ended first. */
  afterTask?(definition: ServiceDefinition, additions: StartAdditions): Promise<void>
}

/** Runs the steps in order and merges their results. A later step overrides an earlier one. */
export async function runStartSteps(steps: readonly StartStep[], start: PendingStart): Promise<StartAdditions> {
  let merged: StartAdditions = {}
  for (const step of steps) {
    const added = await step.prepare({ ...start, earlier: merged })
    const environment = { ...merged.environment, ...added.environment }
    const extra = { ...merged.extra, ...added.extra }
    merged = { ...merged, ...added, environment, extra }
  }
  return merged
}
