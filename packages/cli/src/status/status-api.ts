import type { ChoiceOutcome } from '@waiter/applications'
import { WaiterError } from '@waiter/base'
import type { AsideRow, DiskReport, RecoveryState, TemporaryFilesNotice } from '@waiter/services/data'
import type {
  CertificateStatus,
  DeploymentReport,
  Explanation,
  HistoryEntry,
  Restart,
  RolledBack,
  ScheduleStatus,
  StatusRow,
  StepOutputReport,
  Suggestion,
  TagEntry,
  VersionStatus,
  VersionWritten,
} from '@waiter/status'
import { cliError, ERRORS } from '../errors.ts'
import { labelOf } from '../http/problems.ts'
import { query, type WaiterApi } from '../http/waiter-api.ts'

export type ShownRow = StatusRow & {
  readonly url: string | null
  /** Present only if the cluster has automatic certificates. */
  readonly certificates?: readonly CertificateStatus[]
  readonly schedule?: readonly ScheduleStatus[]
  readonly 'temporary-files'?: TemporaryFilesNotice
  readonly versions?: readonly VersionStatus[]
}
export type ShownExplanation = Explanation & { readonly status: ShownRow }

export interface Overview {
  readonly services: readonly ShownRow[]
  readonly total: number
  readonly warnings: readonly string[]
}

export interface DataDirectory {
  /** Why Kubernetes refuses the removal of the claim. */
  readonly refusal?: { readonly message: string; readonly forgettable: boolean }
  readonly token: string
  readonly owner: string
  readonly 'run-as-user': string
  readonly state: 'in-use' | 'unused' | 'removing' | 'forgotten'
  readonly host: string
  readonly nodes: readonly string[]
  readonly 'host-contact': 'up' | 'lost' | 'given-up' | 'left' | 'unknown'
  readonly path: string
}

interface ListedTask {
  readonly id: string
  readonly kind: string
  readonly state: string
  readonly token: string
  readonly 'run-as-user': string
  readonly 'started-by': string | null
  readonly host: string
  readonly since: string
}

interface ListedSecret {
  readonly name: string
  readonly 'last-update-time': string
  readonly 'last-update-user': string
  readonly readable: boolean
}

interface RegistryLogins {
  readonly owner: string
  readonly logins: readonly (Omit<ListedSecret, 'name'> & { readonly registry: string; readonly username: string })[]
}

interface SecretsChanged {
  readonly set: readonly string[]
  readonly unset: readonly string[]
  readonly etag: string
  readonly effect: 'none' | 'replace' | 'new-version' | 'retry'
  readonly 'instance-ids': readonly string[]
}

/** A host that has not done what it was asked. */
export interface HostProblem {
  readonly node: string
  readonly message: string
}

interface Disks {
  readonly disks: readonly DiskReport[]
  readonly problems: readonly HostProblem[]
}

interface Answers {
  'GET /set-aside': { readonly entries: readonly AsideRow[]; readonly problems: readonly HostProblem[] }
  'GET /set-aside/recovery': RecoveryState
  'GET /cluster/disks': Disks
  'POST /cluster/disks': Disks
  'DELETE /temporary-files': { readonly instances: number; readonly problems: readonly HostProblem[] }
  'GET /data-directories': readonly DataDirectory[]
  'POST /data-directories': DataDirectory
  'POST /data-directories/take-over': DataDirectory & {
    readonly keep: readonly string[]
    readonly 'single-instance': boolean
    readonly replaced?: string
  }
  'DELETE /data-directories': DataDirectory
  'POST /temporary-files': {
    readonly notice: TemporaryFilesNotice | null
    readonly unchecked: number
    readonly taken?: ChoiceOutcome['taken']
    readonly unkept?: readonly string[]
    readonly stores?: TemporaryFilesNotice['places']
    readonly 'start-paths'?: readonly string[]
    readonly conflicts?: readonly string[]
    readonly choice?: ChoiceOutcome
  }
  'GET /hidden-files': { readonly files: Readonly<Record<string, string>>; readonly complete: boolean }
  'POST /node-check': {
    readonly hosts: readonly Readonly<Record<'node' | 'host-version' | 'waiter-version', string>>[]
  }
  'GET /tasks': { readonly tasks: readonly ListedTask[]; readonly 'silent-hosts': readonly string[] }
  'DELETE /tasks': ListedTask
  'GET /overview': Overview
  'GET /explain': ShownExplanation
  'GET /advice': { readonly suggestions: readonly Suggestion[] }
  'GET /token-versions': readonly HistoryEntry[]
  'GET /token-tags': { readonly tags: readonly TagEntry[]; readonly refusal?: string }
  'PUT /token-tags': { readonly tag: TagEntry; readonly warnings: readonly string[] }
  'DELETE /token-tags': { readonly warnings: readonly string[] }
  'POST /token-tags-check': { readonly warnings: readonly string[] }
  'POST /token-deploy': DeploymentReport
  'GET /token-release-step': StepOutputReport
  'POST /token-rollback': RolledBack
  'POST /token-retry': VersionWritten
  'POST /token-restart': Restart
  'GET /token-secrets': { readonly secrets: readonly ListedSecret[] }
  'POST /token-secrets': SecretsChanged
  'GET /registry-logins': RegistryLogins
  'POST /registry-logins': RegistryLogins
  'DELETE /registry-logins': RegistryLogins
  'POST /token-unlock': { readonly hosts: readonly string[] }
}

/** The API calls that need a longer timeout, because they may first stop instances or walk a disk, which can take up to 300 s. */
const SLOW_CALLS: readonly (keyof Answers)[] = [
  'GET /set-aside',
  'GET /cluster/disks',
  'POST /cluster/disks',
  'POST /temporary-files',
  'DELETE /temporary-files',
  'POST /token-retry',
  'POST /token-restart',
  'POST /token-secrets',
]
const SLOW_CALL_MS = 340_000
const PASSING_STATUSES = [502, 503, 504]

/** @param ifMatch the etag that the token must still have */
export async function ask<Call extends keyof Answers>(
  api: WaiterApi,
  call: Call,
  parameters: Readonly<Record<string, string | undefined>>,
  json?: object,
  ifMatch?: string,
): Promise<Answers[Call]> {
  const [method, path] = call.split(' ') as ['GET' | 'POST' | 'PUT' | 'DELETE', string]
  const limit = SLOW_CALLS.includes(call) ? { readTimeoutMs: SLOW_CALL_MS } : {}
  const headers = { ...(json && { 'content-type': 'application/json' }), ...(ifMatch && { 'if-match': ifMatch }) }
  const body = json && { body: JSON.stringify(json) }
  const request = { method, path: `${path}?${query(parameters)}`, headers, ...limit, ...body }
  return (await api.call(request).catch(explainUnknownCall(api, path))) as Answers[Call]
}

/** Returns a handler that throws each error again, and names the cause if the router's release lacks the path. */
export function explainUnknownCall(api: WaiterApi, path: string): (error: unknown) => never {
  return error => {
    if (!isUnknownCall(error)) throw error
    throw cliError(
      'refused',
      `${labelOf(api.cluster)} runs an earlier release, which lacks ${path}. Upgrade it, or name an upgraded router with --url.`,
      error,
    )
  }
}

/** Checks whether a call has failed because the router runs a release that lacks it. */
export function isUnknownCall(error: unknown): boolean {
  if (!(error instanceof WaiterError)) return false
  return (error.status === 404 && error.message.endsWith(': Not found')) || isUnknownCall(error.cause)
}

/** Checks for a transient error, such as a router restart or a leader election. */
export function mayPass(error: unknown): error is WaiterError {
  return error instanceof WaiterError && (error.code === ERRORS.unreachable || PASSING_STATUSES.includes(error.status))
}
