import { randomUUID } from 'node:crypto'
import { setTimeout as wait } from 'node:timers/promises'
import { codeOf, explainOvertaken, findForeignWrite, RENEW_MS } from '@waiter/applications'
import { WaiterError } from '@waiter/base'
import { FEATURES_SINCE, lacks, type PreviousToken, shortCommitId } from '@waiter/services'
import type { JsonObject } from '../documents/json-document.ts'
import { cliError } from '../errors.ts'
import type { ApiRequest } from '../http/messages.ts'
import { renderTime } from '../status/text.ts'
import { poll } from '../status/wait.ts'
import { withRetries } from './retry.ts'
import type { Target } from './target.ts'

/** The place of a deployment among those of its token. */
export interface Turn {
  /** Undefined if the cluster keeps no order, because one of its nodes runs an earlier release. */
  readonly id: string | undefined
  /** Waits until the deployments that began earlier have ended. @throws WaiterError if this one is out of date */
  wait(): Promise<void>
  /** Checks a write if the cluster cannot. @throws WaiterError if the deployment is out of date */
  check(stored: JsonObject | undefined, body: JsonObject): void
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
const NOT_FOUND = 404

/** Begins a deployment. The cluster checks here whether the user may write the description. */
export async function beginTurn(
  target: Target & { readonly stored: JsonObject },
  begun: { readonly description: JsonObject; readonly commit?: string | undefined },
): Promise<Turn> {
  const { api, token, tell, members, stored } = target
  if (members.some(({ release }) => lacks(release, FEATURES_SINCE.deployments))) return withoutOrder(stored)
  const id = randomUUID()
  const path = `/token-deployments?${new URLSearchParams({ token, id })}`
  try {
    await withRetries(tell, () => api.call({ method: 'POST', path, body: JSON.stringify(begun) }))
  } catch (error) {
    // A router without a control node is no member, so its release is not known beforehand.
    if (isOfEarlierRouter(error)) return withoutOrder(stored)
    throw error
  }
  return keepPlace(target, id, path)
}

function keepPlace({ api, tell }: Target, id: string, path: string): Turn {
  const renewal: ApiRequest = { method: 'PUT', path, readTimeoutMs: RENEW_MS_MAX }
  const renew = async (): Promise<readonly Ahead[]> => {
    try {
      return ((await api.call(renewal)) as { readonly ahead: readonly Ahead[] }).ahead
    } catch (error) {
      // Behind a load balancer, the next call may reach an upgraded router again.
      throw isOfEarlierRouter(error) ? cliError('unreachable', 'A router of an earlier release has answered.') : error
    }
  }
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
    check: () => undefined,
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

/** Without an order nobody waits, but a deployment still does not replace code that was written after it began. */
function withoutOrder(atBeginning: JsonObject): Turn {
  const expected = [codeOf(Object.keys(atBeginning).length === 0 ? undefined : (atBeginning as PreviousToken))]
  return {
    id: undefined,
    wait: async () => undefined,
    check: (stored, body) => {
      const change = { before: stored as PreviousToken | undefined, after: body as PreviousToken }
      const foreign = findForeignWrite(expected, change)
      if (foreign !== undefined) throw new WaiterError(explainOvertaken(foreign), { code: OVERTAKEN })
    },
    end: async () => undefined,
  }
}

/** The endpoint itself never answers 404. */
function isOfEarlierRouter(error: unknown): boolean {
  return error instanceof WaiterError && error.status === NOT_FOUND
}

function describeWait({ user, began, commit }: Ahead, others: number): string {
  const of = commit === null ? '' : ` of commit ${shortCommitId(commit)}`
  const more = others === 0 ? '' : `, and for ${others} more`
  return `Waiting for the deployment${of} that ${user} began at ${renderTime(began, Date.now())}${more}.`
}
