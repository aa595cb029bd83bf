// What the tests of installations and the trials of a release do with an installed Waiter.
import { deepStrictEqual, match } from 'node:assert'
import { once } from 'node:events'
import { readdirSync, readFileSync } from 'node:fs'
import { claimPorts, request, waitForLine, within } from '@waiter/testkit'
import type { OtherUser } from './other-user.ts'

const EXAMPLE = 'examples/hello'
const START_MS_MAX = 180_000
const LOG_LENGTH_MAX = 8_000

/**
 * Starts Waiter, deploys the README's example from the folder `hello` of the user's home, calls it, and stops Waiter.
 *
 * @param waiter the shell's words for the `waiter` command
 * @param inspect gets the router's port while the example is deployed
 * @throws {Error} if any of that fails
 */
export async function serveExample(user: OtherUser, waiter: string, inspect?: (port: number) => Promise<void>) {
  const ports = await claimPorts()
  const config = { 'scheduler-config': { process: { 'port-range': [ports.first, ports.last] } } }
  await user.write('config.json', JSON.stringify(config))
  for (const file of readdirSync(EXAMPLE)) await user.write(`hello/${file}`, readFileSync(`${EXAMPLE}/${file}`))

  const options = '--json --nodes 1 --workers 1 --port 0 --config config.json --data-dir "$HOME/data"'
  const up = user.start(`rm -rf data; exec ${waiter} up ${options}`)
  let log = ''
  up.stderr.on('data', (chunk: Buffer) => {
    log = (log + chunk.toString()).slice(-LOG_LENGTH_MAX)
  })
  const ended = once(up, 'close')
  try {
    const [line] = await waitForLine(up.stdout, /^\{"ready".*/, { timeoutMs: START_MS_MAX })
    const { routers, pid } = JSON.parse(line)
    const port = Number(new URL(routers[0]).port)
    try {
      await user.run(`${waiter} --url ${routers[0]} deploy hello`)
      await assertExampleServes(port)
      await inspect?.(port)
    } finally {
      // Under `npx`, a shell stands between this process and Waiter, and passes no signal on.
      process.kill(pid)
    }
    deepStrictEqual(await within(ended, 'Waiter to stop', { timeoutMs: START_MS_MAX }), [0, null])
  } catch (error) {
    up.kill()
    throw new Error(`${(error as Error).message}\nWaiter has logged:\n${log}`)
  } finally {
    ports.release()
  }
}

export async function assertExampleServes(port: number): Promise<void> {
  const signal = AbortSignal.timeout(START_MS_MAX)
  const { status, text } = await request({ port, headers: { host: 'hello.localhost' }, signal })
  match(`${status} ${text}`, /^200 Hello from process \d+\n$/)
}
