// The rules for commands of a WaiterToken object (rule TA3). Kubernetes decides who may run one: the caller creates a
// "proof pod", and then approves the command with `kubectl exec`. So Waiter never sees the caller's credential.
import { sha256 } from '@waiter/base'
import { type ObjectName, objectTokenName, type TokenError, tokenError } from '@waiter/services'

/** The header with a random key of the client. It ties later calls to the client that has given the proof. */
export const TASK_KEY_HEADER = 'waiter-task-key'
export const TASK_KEY: RegExp = /^[0-9a-f]{64}$/
export const PROOF_LABEL = 'waiter/proof'
/** The caller creates this file in `$WAITER_TASK_DIR` of the task's pod. Until then, the command does not begin. */
export const APPROVAL_FILE = 'approved'

const ID_PREFIX = 'exec-'

/** The id is public, because it is in logs and labels. It does not reveal the key. */
export function nameObjectTask(requester: string, key: string): string {
  return ID_PREFIX + sha256(`${key} ${requester}`).slice(0, 32)
}

export function isObjectTask(id: string): boolean {
  return id.startsWith(ID_PREFIX)
}

/** The name is the proof, because only the creator of a pod can choose it. A label could be added later. */
export function nameProofPod(id: string): string {
  return `waiter-proof-${id.slice(ID_PREFIX.length)}`
}

/** Creates the refusal for a caller who has not proved the right to run commands in the object's namespace. */
export function demandProof(object: ObjectName, details: object = {}): TokenError {
  const { namespace, name } = object
  const token = objectTokenName(object)
  const message =
    `The token ${token} is managed by the WaiterToken ${namespace}/${name}. To run a command, you must prove that ` +
    `your Kubernetes credential may create pods and pods/exec in the namespace ${namespace}. ` +
    'waiter run does that with your kubectl.'
  return tokenError(409, message, { ...details, token, object: `${namespace}/${name}` })
}
