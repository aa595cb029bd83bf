import { LISTENED_PORTS_MAX, type StartFindings } from '@waiter/services'
import { readLastWords } from './log-files.ts'

/** The delay before a slow start is first diagnosed. Most services respond sooner. */
const INSPECTION_FIRST_MS = 2_000
const INSPECTION_GROWTH = 3
const INSPECTION_MS_MAX = 60_000

/** Returns the delay before the next diagnosis of a slow start: 2, 6, 18 and 54 s, then 60 s each time. */
export function chooseInspectionDelayMs(inspections: number): number {
  return Math.min(INSPECTION_FIRST_MS * INSPECTION_GROWTH ** inspections, INSPECTION_MS_MAX)
}

/** The inputs for diagnosing an instance that is slow to become healthy. */
export interface StartInspection {
  /** The ports on which the instance listens, in ascending order. */
  readonly listened: readonly number[]
  readonly sandbox: string
  /** The ports assigned to the instance. */
  readonly ports: readonly number[]
}

/** Finds the ports that the instance listens on but was not assigned, and its output. */
export function inspectStart({ listened, sandbox, ports }: StartInspection): StartFindings {
  const otherPorts = listened.filter(port => !ports.includes(port))
  const { stdoutTail } = readLastWords(sandbox)
  return {
    ...(otherPorts.length === 0 ? {} : { otherPorts: otherPorts.slice(0, LISTENED_PORTS_MAX) }),
    ...(stdoutTail === undefined ? {} : { stdoutTail }),
  }
}
