/** The option `--against` names another Waiter: a release such as 0.4.0, or the folder of a checkout. */
import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import { type StartedWaiter, type StartWaiterOptions, startWaiter } from '@waiter/testkit'
import { RELEASES, type Release, ROOT, unpackPrograms } from '../../test/support/released.ts'

const isRelease = (name: string): name is Release => RELEASES.some(release => release === name)

/** Returns the folder of a release or a checkout. The default is this checkout. */
export function findCheckout(name: string = ROOT): string {
  if (isRelease(name)) return unpackPrograms(name).path
  if (existsSync(resolve(name, 'scripts/start.mjs'))) return resolve(name)
  throw new Error(`--against takes a checkout of Waiter or one of ${RELEASES.join(', ')}, not ${name}`)
}

/** Starts a release, or a checkout with that checkout's own test kit. The default is this checkout. */
export async function startCheckout(name: string | undefined, options: StartWaiterOptions): Promise<StartedWaiter> {
  if (name !== undefined && isRelease(name)) {
    const released = unpackPrograms(name).options
    const environment = { ...released.environment, ...options.environment }
    return await startWaiter({ ...options, ...released, environment })
  }
  const path = resolve(findCheckout(name), 'packages/testkit/src/index.ts')
  const testkit: { startWaiter: typeof startWaiter } = await import(path)
  return await testkit.startWaiter(options)
}
