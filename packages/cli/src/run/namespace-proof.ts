import { mkdtempDisposable, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { APPROVAL_FILE, nameProofPod, PROOF_LABEL } from '@waiter/applications'
import { WaiterError } from '@waiter/base'
import type { ProofContainer } from '@waiter/services'
import { cliError } from '../errors.ts'
import type { Io } from '../io.ts'
import { type Kubectl, openKubectl } from './kubectl.ts'

const RIGHTS = [
  ['create', 'pods'],
  ['get', 'pods'],
  ['create', 'pods', '--subresource=exec'],
]
/** The proof waits for a full quota as long as a task does. */
const QUOTA = { everyMs: 3_000, attemptsMax: 200 }
/** A leader may fail just after it has taken a proof. */
const PROOFS_MAX = 2
const OTHER_CONTEXT = 'If kubectl uses the wrong cluster or user, add --kube-context NAME.'

/** Shows Waiter that the user may create pods and run commands in them, by doing both with `kubectl`. */
export class NamespaceProof {
  readonly #io: Io
  readonly #namespace: string
  readonly #kubectl: Kubectl

  constructor(io: Io, namespace: string, context: string | undefined) {
    this.#io = io
    this.#namespace = namespace
    this.#kubectl = openKubectl(io, namespace, context)
  }

  /** Fails early, so that no single instance stops for a command that cannot begin. Waiter does not rely on this check. */
  async requireRights(): Promise<void> {
    for (const right of RIGHTS) {
      const args = ['auth', 'can-i', ...right]
      if (!(await this.#kubectl(...args)).isOk)
        throw this.#refuse(`"kubectl -n ${this.#namespace} ${args.join(' ')}" does not answer yes. ${OTHER_CONTEXT}`)
    }
  }

  /** Calls `start`. If Waiter demands the proof pod, creates it and calls `start` again. */
  async present<Answer>(id: string, start: () => Promise<Answer>): Promise<Answer> {
    const name = nameProofPod(id)
    for (let proofs = 0; ; proofs++) {
      try {
        return await start()
      } catch (error) {
        // Waiter deletes only the proofs that it finds.
        if (proofs > 0) await this.#kubectl('delete', `pod/${name}`, '--ignore-not-found', '--wait=false')
        const container = error instanceof WaiterError && error.details?.['proof-container']
        if (!container) throw error
        if (proofs === PROOFS_MAX)
          throw this.#refuse(`Waiter has not found the pod that kubectl has created. ${OTHER_CONTEXT}`)
        await this.#create(describeProofPod(name, container))
      }
    }
  }

  /** Lets the command in a task's pod begin. */
  async approve(pod: string): Promise<void> {
    const script = `: >"$WAITER_TASK_DIR/${APPROVAL_FILE}"`
    const { isOk } = await this.#kubectl('exec', `pod/${pod}`, '--container=waiter-task', '--', 'sh', '-c', script)
    if (!isOk) throw this.#refuse(`kubectl exec has failed in the pod ${pod}.`)
  }

  /** The pod is passed in a file, because a credential plugin may need stdin. */
  async #create(pod: object): Promise<void> {
    await using directory = await mkdtempDisposable(join(tmpdir(), 'waiter-proof-'))
    const file = join(directory.path, 'pod.json')
    await writeFile(file, JSON.stringify(pod))
    for (let attempt = 1; ; attempt++) {
      const { isOk, output } = await this.#kubectl('create', `--filename=${file}`, '--validate=false')
      if (isOk) return
      if (!output.includes('exceeded quota') || attempt === QUOTA.attemptsMax)
        throw this.#refuse('kubectl could not create the pod that proves this.')
      if (attempt === 1) this.#io.err("waiter: Waiting. The namespace's quota has no room for another pod.")
      await pause(QUOTA.everyMs)
    }
  }

  #refuse(reason: string): WaiterError {
    const rule = `to run a command for a WaiterToken object, you need the rights to create pods and to use kubectl exec in the namespace ${this.#namespace}.`
    return cliError('refused', `${rule} ${reason}`)
  }
}

/** The scheduling gate keeps the pod from running. The server chooses only two fields, because the user's rights create it. */
export function describeProofPod(name: string, { image, resources }: ProofContainer): object {
  const securityContext = {
    runAsNonRoot: true,
    allowPrivilegeEscalation: false,
    readOnlyRootFilesystem: true,
    capabilities: { drop: ['ALL'] },
    seccompProfile: { type: 'RuntimeDefault' },
  }
  return {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name, labels: { [PROOF_LABEL]: 'true' } },
    spec: {
      schedulingGates: [{ name: PROOF_LABEL }],
      restartPolicy: 'Never',
      automountServiceAccountToken: false,
      containers: [{ name: 'proof', image, command: ['true'], resources, securityContext }],
    },
  }
}
