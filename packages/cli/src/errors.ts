import { WaiterError } from '@waiter/base'

/** Exit codes: 0 for success, 1 for failure, 2 for invalid usage. */
export const EXIT = { ok: 0, failed: 1, usage: 2 } as const

/** Errors that the CLI itself raises. An error from Waiter keeps Waiter's code. */
export const ERRORS = {
  usage: 'WTR_USAGE',
  config: 'WTR_CLI_CONFIG',
  document: 'WTR_CLI_DOCUMENT',
  unreachable: 'WTR_CLI_UNREACHABLE',
  authentication: 'WTR_CLI_AUTHENTICATION',
  refused: 'WTR_CLI_REFUSED',
  notFound: 'WTR_CLI_NOT_FOUND',
  notDone: 'WTR_CLI_NOT_DONE',
  setup: 'WTR_CLI_SETUP',
} as const

/** Creates a CLI error. Its message should say what is wrong, where, and how to fix it. */
export function cliError(kind: keyof typeof ERRORS, message: string, cause?: unknown): WaiterError {
  return new WaiterError(message, { code: ERRORS[kind], ...(cause === undefined ? {} : { cause }) })
}

/** Maps an error to its exit code. */
export function exitCodeOf(error: unknown): number {
  return error instanceof WaiterError && error.code === ERRORS.usage ? EXIT.usage : EXIT.failed
}

export function isNotFound(error: unknown): error is WaiterError {
  return error instanceof WaiterError && error.code === ERRORS.notFound
}

/** Catches the failure of a call that a command can do without. */
export function ignoreWaiterError(error: unknown): undefined {
  if (!(error instanceof WaiterError)) throw error
}
