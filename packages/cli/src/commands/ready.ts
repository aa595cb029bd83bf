import { setTimeout as wait } from 'node:timers/promises'
import { MS_PER_SECOND } from '@waiter/base'
import type { CommandContext } from '../context.ts'
import { cliError, EXIT } from '../errors.ts'
import { objectOf, textOf, type WaiterApi } from '../http/waiter-api.ts'
import { chooseService, findDestinations } from '../lookup/find.ts'
import type { AsMeOptions } from '../lookup/owners-service.ts'
import { waitForSsl } from './ensure-ssl.ts'
import { pingAll, skipForeignCopies } from './ping.ts'

const POLL_MS = 2_000

export interface ReadyOptions extends AsMeOptions {
  readonly pingTimeout: number
  readonly connectTimeout: number
  readonly image?: string
  readonly version?: string
  readonly port: number
  /** False if `--no-ssl` was given. */
  readonly ssl: boolean
}

/**
 * `waiter ready TOKEN`: checks that the service responds, has the expected version, and (unless `--no-ssl`) has TLS.
 */
export async function ready(context: CommandContext, token: string, options: ReadyOptions): Promise<number> {
  const targets = await skipForeignCopies(context, (await findDestinations(context, token, false)).found)
  for (const target of targets) {
    const ping = () => pingAll(context, [target], { timeout: options.pingTimeout, wait: true, asMe: options.asMe })
    if ((await ping()) !== EXIT.ok) return EXIT.failed
    // If the expected version appeared only after a wait, it has not been pinged yet, so ping again.
    if ((await waitForExpected(target.api, token, options)) && (await ping()) !== EXIT.ok) return EXIT.failed
  }
  if (!options.ssl) return EXIT.ok
  return await waitForSsl(context, token, { timeout: options.connectTimeout, port: options.port })
}

/** Waits until the service has the expected image and version. Returns true if it had to wait. */
async function waitForExpected(api: WaiterApi, token: string, options: ReadyOptions): Promise<boolean> {
  const { image, version, pingTimeout } = options
  const expected = Object.entries({ image, version }).filter((pair): pair is [string, string] => pair[1] !== undefined)
  const deadlineMs = performance.now() + pingTimeout * MS_PER_SECOND
  for (let hasWaited = false; ; hasWaited = true) {
    const service = chooseService(await api.listServicesOf(token), token)
    const description = objectOf(service ?? {}, 'service-description')
    const wrong = expected.filter(([key, value]) => textOf(description, key) !== value)
    if (wrong.length === 0) return hasWaited
    if (performance.now() + POLL_MS >= deadlineMs) {
      const shown = wrong.map(
        ([key, value]) => `${key} is ${JSON.stringify(textOf(description, key))}, not ${JSON.stringify(value)}`,
      )
      throw cliError(
        'notDone',
        `the service of ${token} in ${api.cluster.name} is not what is expected: ${shown.join('; ')}`,
      )
    }
    await wait(POLL_MS)
  }
}
