import { WaiterError } from '@waiter/base'

const BYTES_PER_MIB = 1024 * 1024
/** A build that prints more than this is stopped. */
export const BUILD_OUTPUT_BYTES_MAX: number = 16 * BYTES_PER_MIB

export function buildFailed(message: string): WaiterError {
  return new WaiterError(message, { code: 'WTR_BUILD_FAILED', status: 422 })
}

export function describeFlood(): WaiterError {
  return buildFailed(`The build printed more than ${BUILD_OUTPUT_BYTES_MAX / BYTES_PER_MIB} MiB. Make it less verbose.`)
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
