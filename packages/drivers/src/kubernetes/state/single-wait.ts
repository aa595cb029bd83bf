import type { StartError } from '@waiter/schedulers'
import { dataClaimOf, isSingleInstance, nameVolumeClaim, type Obstacle, type ServiceDefinition } from '@waiter/services'
import type { Trouble } from './trouble.ts'

/** How long requests wait for a claim to get its volume. Provisioners usually need a few seconds. */
const BINDING_MS_MAX = 60_000

const OTHER_POD = /ReadWriteOncePod|anti-affinity rules/
const UNBOUND = /unbound immediate PersistentVolumeClaims|didn't find available persistent volumes/
const NO_CLAIM = /persistentvolumeclaim "waiter-data-[^"]+" (not found|is being deleted)/

/** Whether a pod has no node only because another pod must end, or because its claim is not ready. */
export function isWaitForClaim({ message, reason }: Trouble): boolean {
  return reason === 'Unschedulable' && [OTHER_POD, UNBOUND, NO_CLAIM].some(pattern => pattern.test(message))
}

export function lacksClaim(trouble: Trouble | null): boolean {
  return trouble !== null && NO_CLAIM.test(trouble.message)
}

/** A pod for whose end a single instance waits. */
export interface OtherPod {
  readonly name: string
  readonly kind: 'instance' | 'task' | 'finished task'
  /** True if its node is not ready, or has long failed to confirm the pod's deletion. */
  readonly isNodeLost: boolean
}

export interface SingleWaitInput {
  findOtherPod(): OtherPod | undefined
  readonly definition: ServiceDefinition
  readonly namespace: string
  readonly trouble: Trouble
  /** For how long the pod has had no node. */
  readonly waitedMs: number
  /** The reason why Waiter does not create the missing claim again. */
  readonly claimProblem: StartError | 'needs-step' | undefined
}

/**
 * Explains why the pod of a `single-instance` service waits. Kubernetes calls it unschedulable, but the wait is a normal
 * part of a drain or a first start, and must not fail requests. Returns undefined for any other trouble.
 */
export function explainSingleWait(
  input: SingleWaitInput,
): { readonly startTrouble: Obstacle; readonly startError: StartError | null } | undefined {
  const { definition, namespace, trouble, claimProblem } = input
  if (!isSingleInstance(definition.core) || !isWaitForClaim(trouble)) return undefined
  if (OTHER_POD.test(trouble.message)) {
    // The message does not say whose rule it is, and a rule of the template may never be met.
    const hasOwnRule = definition.effective['pod-template']?.spec?.affinity?.['podAntiAffinity'] !== undefined
    if (hasOwnRule && !trouble.message.includes('ReadWriteOncePod')) return undefined
    return { startTrouble: describeOtherPod(input), startError: null }
  }
  const claim = dataClaimOf(definition)
  if (claim === undefined) return undefined
  const known = lacksClaim(trouble) ? claimProblem : undefined
  if (known === 'needs-step') {
    const message = `The claim of ${claim.token} has gone, so its release step must run on a new one.`
    return { startTrouble: { cause: 'release-step', message }, startError: null }
  }
  const { code, message, advice } = known ?? {
    code: 'data-unavailable',
    message: `The data directory of ${claim.token} has no volume yet. ${trouble.message}`,
    advice: `Its storage class must offer ReadWriteOncePod. See: kubectl -n ${namespace} describe pvc ${nameVolumeClaim(claim)}`,
  }
  const isError = known !== undefined || input.waitedMs >= BINDING_MS_MAX
  return { startTrouble: { cause: code, message, advice }, startError: isError ? { code, message, advice } : null }
}

function describeOtherPod({ findOtherPod, namespace }: SingleWaitInput): Obstacle {
  const other = findOtherPod()
  const cause = 'single-instance'
  if (other === undefined) return { cause, message: `Another pod in namespace ${namespace} must end first.` }
  const message = `The pod ${other.name} of ${other.kind === 'instance' ? 'an earlier' : 'a'} ${other.kind} must end first.`
  if (!other.isNodeLost) return { cause, message }
  const advice = `If you are sure that the node is switched off: kubectl -n ${namespace} delete pod --force ${other.name}`
  return { cause, message: `${message} Its node does not answer.`, advice }
}
