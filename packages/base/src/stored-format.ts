import { WaiterError } from './waiter-error.ts'

/** Returns the error message for data that a newer release wrote, with advice on how to proceed. */
export function describeNewerFormat(what: string, found: number, known: number): string {
  return (
    `${what} has format ${found}, and this release of Waiter reads formats up to ${known}. A newer release wrote it. ` +
    'Run that release, or restore a backup from before the upgrade (docs/operations/upgrading.md).'
  )
}

/**
 * Refuses parsed JSON whose `format` is above the known one. Call it before any other check, so that newer data is not
 * taken for damaged data.
 *
 * @throws WaiterError WTR_NEWER_FORMAT
 */
export function refuseNewerFormat(what: string, content: unknown, known: number): void {
  const found = (content as { readonly format?: unknown } | null | undefined)?.format
  if (typeof found === 'number' && found > known)
    throw new WaiterError(describeNewerFormat(what, found, known), { code: 'WTR_NEWER_FORMAT' })
}
