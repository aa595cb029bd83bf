import { MIB, WaiterError } from '@waiter/base'
import type { TaskEnd } from '@waiter/services'

const EXIT_NOT_FOUND = 127
/** A build that prints more than this is stopped. */
export const BUILD_OUTPUT_BYTES_MAX: number = 16 * MIB

export function buildFailed(message: string, details: { readonly exitCode?: number } = {}): WaiterError {
  return new WaiterError(message, { code: 'WTR_BUILD_FAILED', status: 422, details })
}

export function describeFlood(): WaiterError {
  return buildFailed(`The build printed more than ${BUILD_OUTPUT_BYTES_MAX / MIB} MiB. Make it less verbose.`)
}

export function describeTimeout(buildMsMax: number): WaiterError {
  return buildFailed(`The build took more than ${buildMsMax / 1000} s (scheduler-config.process.build-timeout-secs).`)
}

/** @param why completes the sentence "The build was stopped, because" */
export function buildInterrupted(why: string): WaiterError {
  return new WaiterError(`The build was stopped, because ${why}.`, {
    code: 'WTR_BUILD_INTERRUPTED',
    status: 503,
    retryable: true,
  })
}

interface BuildCircumstances {
  readonly buildMsMax: number
  readonly memMb: number
  /** Completes the sentence "A program that it calls is not". */
  readonly programs: string
  readonly advice?: string | undefined
}

/** Names a build's memory limit, with the line that raises it. */
export function describeMemoryLimit(memMb: number): string {
  return `its limit of ${memMb} MiB of memory. Write in waiter-app.yaml:\n  build-mem: ${Math.ceil(2 * memMb)}`
}

/** Describes a build whose command has failed, or has reached a limit. */
export function describeBuildEnd({ cause, exitCode, signal }: TaskEnd, build: BuildCircumstances): WaiterError {
  if (cause === 'time-limit') return describeTimeout(build.buildMsMax)
  if (cause === 'memory-limit') return buildFailed(`The build needs more than ${describeMemoryLimit(build.memMb)}`)
  const sentences = [
    signal ? `The build was killed by ${signal}.` : `The build exited with code ${exitCode}.`,
    exitCode === EXIT_NOT_FOUND && `A program that it calls is not ${build.programs}.`,
    build.advice,
  ]
  return buildFailed(sentences.filter(Boolean).join(' '), signal ? {} : { exitCode })
}
