/** A real Waiter and a copy of one checkout, used through the command line. */
import { execFile, execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { eventually, startWaiter } from '@waiter/testkit'
import { BIN, createCommandLine } from '../../packages/cli/test/support/command-line.ts'
import type { Application, Settings } from './list.ts'
import type { Stage } from './trial.ts'

export interface StageOptions {
  readonly checkouts: string
  readonly wheels: string | undefined
  /** How long an idle service may take to stop by itself, before `waiter kill` stops it. */
  readonly idleMs: number
  /** Gets each command and its output. */
  readonly log: (text: string) => void
}

/** Longer than Waiter's own limits for a build and a start together. */
const COMMAND_MS_MAX = 25 * 60_000
const OUTPUT_BYTES_MAX = 64 * 1024 * 1024
const SHOWN_LINES = 15

/** Each application gets a Waiter of its own, so that none inherits a cache or a port. */
export async function useStage<T>(
  application: Application,
  options: StageOptions,
  use: (stage: Stage) => Promise<T>,
): Promise<T> {
  const { name } = application
  const { wheels, log } = options
  await using waiter = await startWaiter({ environment: pipEnvironment(wheels) })
  const commandLine = createCommandLine(waiter.url)
  using _ = { [Symbol.dispose]: commandLine.remove }
  const folder = copyCheckout(application, options.checkouts, join(commandLine.directory, 'checkout'))

  const run = (args: readonly string[]): Promise<{ stdout: string; stderr: string }> =>
    new Promise((resolve, reject) => {
      const how = { cwd: folder, env: commandLine.environment, timeout: COMMAND_MS_MAX, maxBuffer: OUTPUT_BYTES_MAX }
      execFile(process.execPath, [BIN, '--url', waiter.url, ...args], how, (error, stdout, stderr) => {
        log(`$ waiter ${args.join(' ')}\n${stderr}${stdout}`)
        if (error === null) resolve({ stdout, stderr })
        else
          reject(new Error(`waiter ${args[0]} failed:\n${stderr.trimEnd().split('\n').slice(-SHOWN_LINES).join('\n')}`))
      }).stdin?.end()
    })
  const waitForStop = (timeoutMs: number): Promise<boolean> =>
    eventually(() => waiter.instanceProcesses().length === 0 || undefined, `${name} to stop`, {
      timeoutMs,
      everyMs: 500,
    })

  let deployments = 0
  const deploy = async (settings: Settings) => {
    writeFileSync(join(folder, 'deployment-number.txt'), `${++deployments}\n`)
    if (Object.keys(settings).length > 0) writeFileSync(join(folder, 'waiter-app.yaml'), JSON.stringify(settings))
    const { stdout, stderr } = await run(['deploy', '--name', name, '--json'])
    const { url, result } = JSON.parse(stdout)
    if (result === 'unchanged') throw new Error('The changed folder made no new release.')
    return { url, output: stderr }
  }
  const sleep = async (): Promise<string> => {
    await waitForStop(options.idleMs).catch(async () => {
      await run(['kill', name, '--force'])
      await waitForStop(60_000)
    })
    const { stdout, stderr } = await run(['status', name])
    return stdout + stderr
  }
  return await use({ deploy, sleep, run: async args => void (await run(args)), send: waiter.request })
}

/** With the folder as its index too, pip asks no other. */
export function pipEnvironment(wheels: string | undefined): Record<string, string> {
  return wheels === undefined ? {} : { PIP_FIND_LINKS: wheels, PIP_INDEX_URL: pathToFileURL(wheels).href }
}

/** Several owners may use one name, so the folder with the owner comes first. */
export function findCheckout(checkouts: string, repository: string): string | undefined {
  return [repository, basename(repository)].map(path => join(checkouts, path)).find(path => existsSync(path))
}

/** The copy is a repository at the listed commit, whatever state the checkout is in. @returns the folder to deploy */
export function copyCheckout(
  { repository, commit, folder = '.' }: Application<unknown>,
  checkouts: string,
  copy: string,
): string {
  mkdirSync(copy)
  const git = (...args: string[]) => execFileSync('git', args, { cwd: copy, stdio: 'pipe' })
  git('clone', '--quiet', '--shared', '--no-checkout', findCheckout(checkouts, repository)!, '.')
  git('checkout', '--quiet', '--detach', commit)
  return join(copy, folder)
}
