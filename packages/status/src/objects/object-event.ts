import type { ObjectStatus } from './object-status.ts'

/** The words of a Kubernetes Event. */
export interface ObjectEvent {
  readonly type: 'Normal' | 'Warning'
  readonly reason: string
  readonly message: string
}

/** Returns the Events for a change of status. A service that only scales or goes to sleep has none. */
export function listObjectEvents(before: ObjectStatus, after: ObjectStatus): readonly ObjectEvent[] {
  return [findStepSuccess(before, after), findReadyEvent(before, after)].filter(event => event !== undefined)
}

function findStepSuccess(before: ObjectStatus, after: ObjectStatus): ObjectEvent | undefined {
  const listSuccesses = ({ releaseSteps = [] }: ObjectStatus) =>
    releaseSteps.filter(({ state }) => state === 'succeeded')
  const known = new Set(listSuccesses(before).map(({ task }) => task))
  const step = listSuccesses(after).find(({ task }) => !known.has(task))
  return (
    step && {
      type: 'Normal',
      reason: 'ReleaseStepSucceeded',
      message: `The release step of version ${step.version} succeeded.`,
    }
  )
}

function findReadyEvent(before: ObjectStatus, after: ObjectStatus): ObjectEvent | undefined {
  const ready = readyOf(after)
  if (ready === undefined || outline(before) === outline(after)) return undefined
  const isFine = ready.status === 'True' || ready.reason === 'Progressing' || ready.reason === 'ReleaseStepRunning'
  return { type: isFine ? 'Normal' : 'Warning', reason: ready.reason, message: ready.message }
}

function readyOf({ conditions }: ObjectStatus) {
  return conditions?.find(({ type }) => type === 'Ready')
}

function outline(status: ObjectStatus): string {
  const ready = readyOf(status)
  return `${status.observedGeneration} ${ready?.status === 'True' || ready?.reason}`
}
