import { randomUUID } from 'node:crypto'
import { setTimeout as wait } from 'node:timers/promises'
import { RENEW_MS } from '@waiter/applications'
import { lacks, shortCommitId } from '@waiter/services'
import { cliError } from '../errors.ts'
import type { ApiRequest } from '../http/messages.ts'
import { renderTime } from '../status/text.ts'
import { poll } from '../status/wait.ts'
import type { Deployment } from './deployment.ts'
import { withRetries } from './retry.ts'
import type { Target } from './target.ts'

/** The place of a deployment among those of its token. */
export interface Turn {
  readonly id: string | undefined
  /** Waits until the deployments that began earlier have ended. @throws WaiterError if this one is out of date */
  wait(): Promise<void>
  /** Lets the next deployment go on. It may be called again, and does not fail. */
  end(): Promise<void>
}

interface Ahead {
  readonly user: string
  readonly began: string
  readonly commit: string | null
}

export const OVERTAKEN = 'WTR_DEPLOYMENT_OVERTAKEN'
const WAIT_SECS_MAX = 7_200
/** A call that hangs must end in time for the next one to keep the place. */
const RENEW_MS_MAX = 5_000
/** The cluster notices by itself that a command has gone, so the end is not worth a long wait. */
const END_MS_MAX = 2_000

const NO_TURN: Turn = { id: undefined, wait: async () => undefined, end: async () => undefined }

/**
 * Begins a deployment. The cluster checks here whether the user may write the draft.
 *
 * @param tag for a trial, which takes turns with the other trials of its tag
 */
export async function beginTurn(deployment: Deployment, tag?: string): Promise<Turn> {
  const { api, token, tell, draft, commit, members } = deployment
  // An earlier router would take the trial for a deployment of the token.
  if (tag !== undefined && members.some(({ release }) => lacks(release, '0.7.0'))) return NO_TURN
  const begun = { description: tag === undefined ? draft : undefined, commit: commit?.id }
  const id = randomUUID()
  const path = `/token-deployments?${new URLSearchParams({ token, id, ...(tag && { tag }) })}`
  await withRetries(tell, () => api.call({ method: 'POST', path, body: JSON.stringify(begun) }))
  return keepPlace(deployment, id, path)
}

function keepPlace({ api, tell }: Target, id: string, path: string): Turn {
  const renewal: ApiRequest = { method: 'PUT', path, readTimeoutMs: RENEW_MS_MAX }
  const renew = async () => ((await api.call(renewal)) as { readonly ahead: readonly Ahead[] }).ahead
  // A refusal is reported by `wait`, or by the write.
  const timer = setInterval(() => void renew().catch(() => undefined), RENEW_MS).unref()
  let ended: Promise<unknown> | undefined
  return {
    id,
    wait: async () => {
      // An outage fails this call as any other. Only a deployment that waits anyway sits it out.
      if ((await renew()).length === 0) return
      for await (const ahead of poll(renew, tell, { waitTimeout: WAIT_SECS_MAX })) {
        if (ahead[0] === undefined) return
        tell(describeWait(ahead[0], ahead.length - 1))
      }
      throw cliError('notDone', 'The deployments that began earlier have not ended within two hours.')
    },
    end: async () => {
      clearInterval(timer)
      ended ??= Promise.race([
        api.send({ method: 'DELETE', path, readTimeoutMs: END_MS_MAX }).catch(() => undefined),
        wait(END_MS_MAX, undefined, { ref: false }),
      ])
      await ended
    },
  }
}

function describeWait({ user, began, commit }: Ahead, others: number): string {
  const of = commit === null ? '' : ` of commit ${shortCommitId(commit)}`
  const more = others === 0 ? '' : `, and for ${others} more`
  return `Waiting for the deployment${of} that ${user} began at ${renderTime(began, Date.now())}${more}.`
}
