import type { ObjectStatus } from './object-status.ts'

/** The words of a Kubernetes Event. */
export interface ObjectEvent {
  readonly type: 'Normal' | 'Warning'
  readonly reason: string
  readonly message: string
}

/** Returns the Event for a change of status. A service that only scales or goes to sleep has none. */
export function findObjectEvent(before: ObjectStatus, after: ObjectStatus): ObjectEvent | undefined {
  const ready = readyOf(after)
  if (ready === undefined || outline(before) === outline(after)) return undefined
  const isFine = ready.status === 'True' || ready.reason === 'Progressing'
  return { type: isFine ? 'Normal' : 'Warning', reason: ready.reason, message: ready.message }
}

function readyOf({ conditions }: ObjectStatus) {
  return conditions?.find(({ type }) => type === 'Ready')
}

function outline(status: ObjectStatus): string {
  const ready = readyOf(status)
  return `${status.observedGeneration} ${ready?.status === 'True' || ready?.reason}`
}
