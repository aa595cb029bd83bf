// The order of a token's deployments (rules DQ of SPEC.md). Time only decides who waits, never who may write.
import { err, type Millis, md5, ok, type Result } from '@waiter/base'
import { commitOf, type PreviousToken, shortCommitId } from '@waiter/services'

/** A deployment that has begun, and whose command has not ended it. */
export interface OpenDeployment {
  /** The command chooses it, so that it can repeat every call. */
  readonly id: string
  readonly user: string
  readonly commit?: string | undefined
  readonly beganAtMs: Millis
  /** When its command last called. */
  readonly heardAtMs: Millis
  /** What the token may be at the write, as `codeOf` or `nameWrite` names it. All else comes from outside the queue. */
  readonly codes: readonly string[]
  readonly isWritten?: true
  /** Describes the later deployment or the rollback that has been written. */
  readonly overtakenBy?: string
}

/** The stored record: the open deployments of a token, in the order in which they began. */
export type DeploymentQueue = readonly OpenDeployment[]

export interface QueueRefusal {
  readonly kind: 'waits' | 'overtaken' | 'unknown' | 'full'
  readonly message: string
}

/** A call of a deployment's command. */
export interface DeploymentCall {
  readonly id: string
  readonly user: string
  readonly nowMs: Millis
}

/** A token before and after a write. `before` is undefined if the token is absent or deleted. */
export interface TokenChange {
  readonly before: PreviousToken | undefined
  readonly after: PreviousToken
  /** For a trial, the writes are those that this tag names. */
  readonly tag?: string | undefined
  /** True if the queue and the token are stored in one step. */
  readonly isAtomic?: boolean
}

/** A command calls this often. */
export const RENEW_MS = 3_000
/** Nobody waits for a deployment whose command has not called for this long. */
export const SILENCE_MS = 15_000
/** After this silence, a deployment loses its place. */
export const FORGET_MS = 3_600_000
export const OPEN_DEPLOYMENTS_MAX = 32

const UNKNOWN: QueueRefusal = {
  kind: 'unknown',
  message: 'This deployment has ended, or has lost its place because its command was silent. Deploy again.',
}

/** Adds a deployment at the end. A repeated call changes nothing. */
export function beginDeployment(
  queue: DeploymentQueue,
  call: DeploymentCall & Pick<OpenDeployment, 'commit'>,
  token: PreviousToken | undefined,
): Result<DeploymentQueue, QueueRefusal> {
  if (queue.some(one => isOf(call, one))) return ok(queue)
  const { nowMs, ...named } = call
  let kept = withoutForgotten(queue, nowMs)
  if (kept.length >= OPEN_DEPLOYMENTS_MAX) kept = kept.filter(one => isAwaited(one, nowMs))
  if (kept.length >= OPEN_DEPLOYMENTS_MAX)
    return err({ kind: 'full', message: `The token has ${kept.length} open deployments. Wait until some have ended.` })
  return ok([...kept, { ...named, beganAtMs: nowMs, heardAtMs: nowMs, codes: [codeOf(token)] }])
}

/** Notes that a deployment's command still runs. A command that waits calls more often than is worth storing. */
export function renewDeployment(queue: DeploymentQueue, call: DeploymentCall): Result<DeploymentQueue, QueueRefusal> {
  const found = findOwn(queue, call)
  if (!found.ok) return found
  if (isWithin(found.value, call.nowMs, RENEW_MS / 2)) return ok(queue)
  return ok(queue.map(one => (one === found.value ? { ...one, heardAtMs: call.nowMs } : one)))
}

export function endDeployment(queue: DeploymentQueue, call: DeploymentCall): DeploymentQueue {
  return withoutForgotten(queue, call.nowMs).filter(one => !isOf(call, one))
}

/** Lists the deployments for which this one waits, the earliest first. */
export function listAhead(queue: DeploymentQueue, call: DeploymentCall): DeploymentQueue {
  const index = queue.findIndex(one => isOf(call, one))
  return queue.filter((one, at) => at < index && isAwaited(one, call.nowMs))
}

/** Decides whether a deployment may write the token. Returns the queue to store together with the token. */
export function writeDeployment(
  queue: DeploymentQueue,
  call: DeploymentCall,
  change: TokenChange,
): Result<DeploymentQueue, QueueRefusal> {
  const found = findOwn(queue, call)
  if (!found.ok) return found
  const own = found.value
  const foreign = findForeignWrite(own.codes, change)
  if (foreign !== undefined) return err(overtaken(own, foreign))
  const [ahead] = listAhead(queue, call)
  if (ahead !== undefined)
    return err({ kind: 'waits', message: `A deployment by ${ahead.user} began earlier, and has not ended.` })
  const index = queue.indexOf(own)
  const overtakenBy = `${call.user} has deployed ${nameVersion(change.after)}, which began later`
  // With Redis the queue is stored before the token, whose write may then fail. So the earlier write stays expected.
  // Its code does not, because a user may restore that.
  const codes = change.isAtomic ? [codeOf(change.after)] : [nameWrite(change.before), codeOf(change.after)]
  return ok(
    queue.map((one, at): OpenDeployment => {
      if (at < index) return { overtakenBy, ...one }
      if (at === index) return { ...one, codes, heardAtMs: call.nowMs, isWritten: true }
      return isExpected(one.codes, change.before) ? { ...one, codes } : one
    }),
  )
}

/** Returns the queue to store together with a rollback, which waits for nobody. */
export function writeRollback(queue: DeploymentQueue, user: string, after: PreviousToken): DeploymentQueue {
  return queue.map(one => ({ overtakenBy: `${user} has rolled the token back to ${nameVersion(after)}`, ...one }))
}

export function withoutForgotten(queue: DeploymentQueue, nowMs: Millis): DeploymentQueue {
  return queue.filter(one => isWithin(one, nowMs, FORGET_MS))
}

/** Names the code of a token. Changes of other keys do not disturb a deployment, which keeps them. */
function codeOf(token: PreviousToken | undefined): string {
  return token === undefined ? '' : md5(JSON.stringify([token.release, token.image, token.version]))
}

/** Describes the write that has given the token other code than the expected ones, and than the deployment's own. */
function findForeignWrite(expected: readonly string[], { before, after, tag }: TokenChange): string | undefined {
  if (isExpected([...expected, codeOf(after)], before)) return undefined
  if (tag !== undefined) return `the tag ${tag} has ${before ? `got ${nameVersion(before)}` : 'been removed'}`
  if (before === undefined) return 'the token has been deleted'
  return `the token has got ${nameVersion(before)}, and was last written by ${before['last-update-user']}`
}

/** Explains why a deployment may not write. */
function explainOvertaken(cause: string): string {
  return `This deployment is out of date. Meanwhile, ${cause}. To replace that, deploy again.`
}

/** Names one write of a token. Another write of the same keys differs in its time and its history. */
function nameWrite(token: PreviousToken | undefined): string {
  return md5(JSON.stringify(token ?? null))
}

function isExpected(expected: readonly string[], token: PreviousToken | undefined): boolean {
  return expected.includes(codeOf(token)) || expected.includes(nameWrite(token))
}

function findOwn(queue: DeploymentQueue, call: DeploymentCall): Result<OpenDeployment, QueueRefusal> {
  const own = queue.find(one => isOf(call, one))
  if (own === undefined) return err(UNKNOWN)
  return own.overtakenBy === undefined ? ok(own) : err(overtaken(own, own.overtakenBy))
}

function overtaken({ isWritten }: OpenDeployment, cause: string): QueueRefusal {
  const message = isWritten ? `This deployment was written. Afterwards, ${cause}.` : explainOvertaken(cause)
  return { kind: 'overtaken', message }
}

function isOf({ id, user }: DeploymentCall, one: OpenDeployment): boolean {
  return one.id === id && one.user === user
}

function isAwaited(one: OpenDeployment, nowMs: Millis): boolean {
  return one.overtakenBy === undefined && isWithin(one, nowMs, SILENCE_MS)
}

/** A time in the future counts too, so that a router whose clock was ahead leaves nothing that blocks. */
function isWithin({ heardAtMs }: OpenDeployment, nowMs: Millis, limitMs: number): boolean {
  return Math.abs(nowMs - heardAtMs) < limitMs
}

function nameVersion(token: PreviousToken): string {
  const commit = commitOf(token)
  return `version ${token.version ?? '-'}${commit === undefined ? '' : ` (commit ${shortCommitId(commit.id)})`}`
}
