import { setTimeout as wait } from 'node:timers/promises'
import { type Json, textOf } from '../http/waiter-api.ts'
import type { Io } from '../io.ts'
import { chooseService, type Destination } from '../lookup/find.ts'

const LOOK_EVERY_MS = 1_000

/**
 * Prints the startup progress of a service to stderr whenever it changes, until `signal` aborts. Prints nothing if
 * Waiter reports no progress.
 */
export async function tellProgress(io: Pick<Io, 'err'>, found: Destination, signal: AbortSignal): Promise<void> {
  let shown = ''
  for (;;) {
    await wait(LOOK_EVERY_MS, undefined, { signal }).catch(() => undefined)
    const service = signal.aborted ? undefined : await readService(found).catch(() => undefined)
    if (signal.aborted) return
    const known = describe(service ?? {})
    if (known !== '' && known !== shown) io.err(known)
    shown = known
  }
}

async function readService(found: Destination): Promise<Json | undefined> {
  if (found.kind === 'service') return await found.api.readService(found.serviceId)
  return chooseService(await found.api.listServicesOf(found.token), found.token)
}

function describe(service: Json): string {
  const known = textOf(service, 'start-progress') || textOf(service, 'start-trouble')
  const output = textOf(service, 'start-output')
  return known === '' || output === '' ? known : `${known}\n  ${output}`
}
