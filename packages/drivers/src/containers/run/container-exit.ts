import type { Ending, WorkloadExit } from '../../process/workload.ts'

/** The exit code after SIGKILL. */
export const KILLED_CODE = 137
/** Matches the complaint of Docker's and Podman's init process about a program that does not exist. */
const NO_PROGRAM = /exec \S+ failed: No such file or directory|failed to exec pid1: No such file or directory/
const LIVE_STATUSES: ReadonlySet<string> = new Set(['running', 'paused', 'restarting', 'stopping'])
const UNSTARTED_STATUSES: ReadonlySet<string> = new Set(['created', 'configured', 'initialized'])

/** The `State` of `GET /containers/NAME/json`. */
export interface ContainerState {
  readonly Status: string
  readonly ExitCode: number
  readonly OOMKilled: boolean
  readonly Pid: number
}

/** The facts about a container that does not run. */
export interface ExitFacts {
  /** Undefined if the container does not exist. */
  readonly state: ContainerState | undefined
  /** Whether the container is known to have run. */
  readonly hasRun: boolean
  /** Whether the engine has been unreachable since the container was last seen running. */
  readonly wasCutOff: boolean
  /** Whether the engine is Podman, and the kernel has killed any process for memory in the last seconds. */
  readonly hasKernelKilled: boolean
  readonly hasCmd: boolean
  readonly stderrTail: string
}

export function isLive(status: string): boolean {
  return LIVE_STATUSES.has(status)
}

/** Podman 4 does not set `OOMKilled`. @param hasKernelKilled as in `ExitFacts` */
export function hasExceededMemory(state: ContainerState, hasKernelKilled: boolean): boolean {
  return state.OOMKilled || (state.ExitCode === KILLED_CODE && hasKernelKilled)
}

/** Says why a container has ended. Without an `ending`, the exit code says it. */
export function explainContainerExit(facts: ExitFacts): WorkloadExit {
  const { state, hasRun } = facts
  if (state === undefined && hasRun) return withoutCode('failed', 'The container was removed from its engine')
  if (state === undefined || UNSTARTED_STATUSES.has(state.Status))
    return withoutCode('killed', 'Waiter or the container engine stopped while starting it')
  const exit = { code: state.ExitCode, signal: null }
  if (hasExceededMemory(state, facts.hasKernelKilled)) {
    const message = 'Exceeded allocated memory usage'
    return { ...exit, ending: { state: 'failed', message, flags: ['memory-limit-exceeded'] } }
  }
  if (facts.wasCutOff) return withoutCode('killed', 'Ended while the container engine was unreachable')
  if (state.ExitCode === 0 || !NO_PROGRAM.test(facts.stderrTail)) return exit
  return withoutCode(
    'failed',
    facts.hasCmd
      ? "The image has no /bin/sh, which cmd needs. Remove cmd to run the image's own command"
      : 'The image lacks the program that its ENTRYPOINT or CMD names',
  )
}

export function withoutCode(state: Ending['state'], message: string): WorkloadExit {
  return { code: null, signal: null, ending: { state, message } }
}
