import { APP_CONTAINER } from '@waiter/services'
import type { ContainerEnd, Pod } from '../api/objects.ts'
import { KEEPER_CONTAINER } from '../spec/release-fields.ts'
import { isLackOfRoom, readPodTrouble, type Trouble, toStartError } from '../state/trouble.ts'
import { APPROVAL_MS_MAX, EXIT_UNAPPROVED } from './in-pod/protocol.ts'

/** How long a task's pod may take to get a node, its volumes and its images. */
export const POD_START_MS_MAX: number = 10 * 60_000
const OUTPUT_CHARS_MAX = 500

export type StartVerdict =
  { readonly kind: 'wait'; readonly why: string | undefined } | { readonly kind: 'fail'; readonly why: string }

/**
 * Decides about a pod whose keeper has not answered yet.
 *
 * @param noticed a trouble that only the pod's events show
 */
export function judgeStart(pod: Pod, noticed: Trouble | null, waitedMs: number, errorMsMax: number): StartVerdict {
  const trouble = readPodTrouble(pod.status) ?? noticed
  const why = trouble === null ? undefined : describeTrouble(trouble)
  const ended = describeEarlyEnd(pod)
  if (ended !== undefined) return { kind: 'fail', why: why ?? ended }
  const isError = trouble !== null && trouble.code !== null && !isLackOfRoom(trouble)
  if (waitedMs < (isError ? errorMsMax : POD_START_MS_MAX)) return { kind: 'wait', why: trouble?.message }
  return { kind: 'fail', why: why ?? "Its pod has not answered. Check that Waiter's control nodes may reach pods." }
}

/** Whether the keeper has ended. The command does not outlive it. */
export function hasKeeperEnded(pod: Pod): boolean {
  return pod.status?.phase === 'Failed' || findContainerEnd(pod, KEEPER_CONTAINER) !== undefined
}

export function isKeeperRunning({ status }: Pod): boolean {
  return status?.containerStatuses?.find(({ name }) => name === KEEPER_CONTAINER)?.state?.running !== undefined
}

export function findContainerEnd({ status }: Pod, container: string): ContainerEnd | undefined {
  return status?.containerStatuses?.find(({ name }) => name === container)?.state?.terminated
}

function describeEarlyEnd(pod: Pod): string | undefined {
  const { phase, message, initContainerStatuses = [] } = pod.status ?? {}
  const [keeper, app] = [findContainerEnd(pod, KEEPER_CONTAINER), findContainerEnd(pod, APP_CONTAINER)]
  const init = initContainerStatuses.find(({ state }) => state?.terminated?.exitCode)
  if (keeper?.exitCode === EXIT_UNAPPROVED)
    return `Its caller did not approve it with kubectl exec within ${APPROVAL_MS_MAX / 1000} s.`
  if (keeper !== undefined)
    return `${describeEnd(KEEPER_CONTAINER, keeper)} The release-image of scheduler-config.kubernetes needs Node 22 or later, and mkfifo.`
  if (app !== undefined) return `${describeEnd(APP_CONTAINER, app)} Its image needs /bin/sh.`
  if (phase !== 'Failed') return undefined
  return init ? describeEnd(init.name, init.state!.terminated!) : `Its pod has failed. ${message ?? ''}`.trim()
}

function describeEnd(container: string, { exitCode, message = '' }: ContainerEnd): string {
  const output = message.trim().slice(-OUTPUT_CHARS_MAX)
  return `The container ${container} ended with code ${exitCode}${output && `: ${output}`}.`
}

export function describeTrouble(trouble: Trouble): string {
  const advice = toStartError(trouble, 'task')?.advice
  return advice === undefined ? trouble.message : `${trouble.message.replace(/\.$/, '')}. ${advice}`
}
