// The protocol between the leader and the keeper in a task's pod.
import { hash } from 'node:crypto'
import type { KeeperCall, KeeperPlan } from '../../../tasks/keeper.ts'

export const KEEPER_PORT = 19_091
/** A keeper that has not been told to begin ends after this time. */
export const UNBEGUN_MS_MAX: number = 15 * 60_000
/** A keeper that needs an approval waits this long for it, and then exits with `EXIT_UNAPPROVED`. */
export const APPROVAL_MS_MAX = 60_000
export const EXIT_UNAPPROVED = 77

/**
 * The header with the keeper's credential, a random value that exists only in its memory. Kubernetes gives the address
 * of an ended pod to another one, so the leader takes output and files only with the credential that it saw first.
 */
export const CREDENTIAL_HEADER = 'x-waiter-keeper'

/** The keeper gets this as JSON in `WAITER_KEEPER_PLAN`. The command's container does not. */
export interface PodKeeperPlan extends KeeperPlan<null> {
  /** Every call must bring the key of this one pod. Others may read the pod's spec, so that has only a hash. */
  readonly authorizationHash: string
  /** The keeper does not listen, and so begins no command, until this file exists beside its pipes. */
  readonly approvalFile?: string
}

export function authorizationOf(key: string): string {
  return `Bearer ${key}`
}

export function hashCredential(header = ''): string {
  return hash('sha256', header)
}

export type PodKeeperCall =
  | KeeperCall
  /** Starts the command, unless it has started or was stopped. */
  | { readonly kind: 'begin' }
  /** Asks for the `TaskResult`, which is null while the task runs. */
  | { readonly kind: 'result' }
  /** Asks for the release's directory as a tar.gz file. `mark` makes its hash differ from that of other results. */
  | { readonly kind: 'files'; readonly mark: string; readonly ifChanged: boolean }
