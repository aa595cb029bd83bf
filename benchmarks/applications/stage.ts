/** A real Waiter with three nodes and a copy of one checkout, used through the command line. */
import { execFile, execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { eventually, startWaiter } from '@waiter/testkit'
import { BIN, createCommandLine } from '../../packages/cli/test/support/command-line.ts'
import type { Application } from './list.ts'
import { type Entry, RefusedError, type Result, type Stage, tellStory } from './story.ts'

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
export async function stageStory(entry: Entry, { checkouts, wheels, idleMs, log }: StageOptions): Promise<Result> {
  const { name, change } = entry
  const { directory, environment } = createCommandLine('')
  await using cleanUp = new AsyncDisposableStack()
  // Other stories go on meanwhile.
  cleanUp.defer(() => rm(directory, { recursive: true, force: true }))
  const folder = copyCheckout(entry, checkouts, join(directory, 'checkout'))
  const shell = (lines: readonly string[]): void => {
    for (const line of lines) execFileSync('sh', ['-c', line], { cwd: folder, timeout: COMMAND_MS_MAX })
  }
  shell(entry.prepare ?? [])
  const original = readFileSync(join(folder, change.file), 'utf8')

  const dataDirectory = join(directory, 'waiter-data')
  const start = () => startWaiter({ hasDefaultNodes: true, dataDirectory, environment: pipEnvironment(wheels) })
  let waiter = await start()
  cleanUp.defer(() => waiter.stop())

  const run = (...args: string[]): Promise<string> =>
    new Promise((resolve, reject) => {
      const how = { cwd: folder, env: environment, timeout: COMMAND_MS_MAX, maxBuffer: OUTPUT_BYTES_MAX }
      execFile(process.execPath, [BIN, '--url', waiter.url, ...args], how, (error, stdout, stderr) => {
        log(`$ waiter ${args.join(' ')}\n${stderr}${stdout}`)
        if (error === null) return resolve(stdout)
        const end = stderr.trimEnd().split('\n').slice(-SHOWN_LINES).join('\n')
        reject(new (stdout.includes('"uploaded"') ? Error : RefusedError)(`waiter ${args[0]} failed:\n${end}`))
      }).stdin?.end()
    })
  const waitForStop = (timeoutMs: number): Promise<boolean> =>
    eventually(() => waiter.instanceProcesses().length === 0 || undefined, `${name} to stop`, {
      timeoutMs,
      everyMs: 1000,
    })

  let requests = 0
  const stage: Stage = {
    deploy: async (edition, settings, tag) => {
      writeFileSync(join(folder, change.file), original.replace(change.text, `$& edition-${edition}`))
      if (Object.keys(settings).length > 0) writeFileSync(join(folder, 'waiter-app.yaml'), JSON.stringify(settings))
      return JSON.parse(await run('deploy', '--name', name, '--json', ...(tag === undefined ? [] : ['--tag', tag]))).url
    },
    tag: async tag => /http:\S+/.exec(await run('tag', 'set', name, tag))![0],
    promote: async tag => void (await run('promote', name, tag)),
    rollBack: async () => void (await run('rollback', name, '--wait')),
    sleep: async () => {
      await waitForStop(idleMs).catch(async () => {
        await run('kill', name, '--force')
        await waitForStop(60_000)
      })
    },
    restart: async () => {
      await waiter.stop()
      waiter = await start()
    },
    shell,
    // The routers take turns, as behind a load balancer. So the address outlasts the restart, which changes their ports.
    send: request =>
      waiter.request({ ...request, port: waiter.ports[requests++ % waiter.ports.length]!, isSentOnce: true }),
  }
  const result = await tellStory(entry, stage)
  if (result.problems.length > 0) for (const command of ['status', 'logs']) await run(command, name).catch(() => {})
  return result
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
