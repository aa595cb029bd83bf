/** Runs the tries of a list, each in new namespaces and with a time limit. */
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { appendFileSync, mkdirSync, mkdtempSync, writeFileSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { startGuard } from '@waiter/testkit'
import { copyCheckout } from '../stage.ts'
import type { Entry } from './entry.ts'
import { listRegistries, openRelays, type Registry } from './network.ts'
import { createFindings, type Findings, type TryOptions } from './stages.ts'
import { judge, type Verdict } from './verdict.ts'

export interface RunOptions {
  /** The file of the command `waiter`. */
  readonly program: string
  readonly checkouts: string
  readonly environment: NodeJS.ProcessEnv
  readonly reach: readonly string[]
  readonly jobs: number
  readonly limitMs: number
  readonly logs: string | undefined
  readonly isHeeding: boolean
  readonly isVerbose: boolean
}

/** The input of `try-main.ts`. */
export interface Order extends TryOptions {
  readonly entry: Entry
  readonly program: string
  readonly directory: string
  readonly folder: string
  readonly registries: readonly Registry[]
}

type Log = (line: string) => void

const NAMESPACES = [
  ...(process.getuid?.() === 0 ? [] : ['--map-root-user']),
  '--net',
  '--pid',
  '--kill-child',
  '--mount-proc',
]
const SHOWN_LINES = 15

export async function runEntries(entries: readonly Entry[], options: RunOptions): Promise<readonly Verdict[]> {
  // A checkout builds itself at its first command, and several tries must not do that at once.
  execFileSync(process.execPath, [options.program, '--version'])
  const npmRegistry = execFileSync('npm', ['config', 'get', 'registry'], { encoding: 'utf8' })
  const registries = listRegistries(options.environment, [npmRegistry, ...options.reach])
  const verdicts: (Verdict & { secs: number })[] = []
  const waiting = entries.entries()
  const work = async (): Promise<void> => {
    for (const [index, entry] of waiting) {
      const startedMs = performance.now()
      const log = openLog(entry.name, options)
      const verdict = await judge(entry, isAdvised => runTry({ entry, isAdvised, registries }, options, log))
      verdicts[index] = { ...verdict, secs: Math.round((performance.now() - startedMs) / 1000) }
      log(JSON.stringify(verdicts[index]))
      console.error([`${entry.name}: works: ${verdict.works}; data: ${verdict.data}`, ...verdict.problems].join('\n'))
    }
  }
  await Promise.all(Array.from({ length: Math.min(options.jobs, entries.length) }, work))
  return verdicts
}

function openLog(name: string, { logs, isVerbose }: RunOptions): Log {
  if (logs !== undefined) {
    mkdirSync(logs, { recursive: true })
    writeFileSync(join(logs, `${name}.log`), '')
  }
  return line => {
    if (logs !== undefined) appendFileSync(join(logs, `${name}.log`), `${line}\n`)
    if (isVerbose) console.error(`${name} | ${line}`)
  }
}

async function runTry(
  wish: Pick<Order, 'entry' | 'isAdvised' | 'registries'>,
  options: RunOptions,
  log: Log,
): Promise<Findings> {
  const { entry } = wish
  const { program, isHeeding } = options
  const directory = mkdtempSync(join(tmpdir(), 'waiter-try-'))
  const guard = startGuard(directory, true)
  try {
    mkdirSync(join(directory, 'source'))
    const folder = copyCheckout(entry, options.checkouts, join(directory, 'source', entry.name))
    using _ = await openRelays(directory, wish.registries)
    return await runOrder({ ...wish, program, isHeeding, directory, folder }, options, log)
  } catch (error) {
    return { ...createFindings(entry), problems: [`The benchmark could not run it: ${(error as Error).message}`] }
  } finally {
    await rm(directory, { recursive: true, force: true, maxRetries: 5 })
    guard.dismiss()
  }
}

async function runOrder(order: Order, { environment, limitMs }: RunOptions, log: Log): Promise<Findings> {
  const child = spawn('unshare', [...NAMESPACES, process.execPath, join(import.meta.dirname, 'try-main.ts')], {
    env: { ...environment, TMPDIR: order.directory },
    timeout: limitMs,
    killSignal: 'SIGKILL',
  })
  let seen = createFindings(order.entry)
  let lastLines: readonly string[] = []
  createInterface(child.stdout).on('line', line => {
    seen = JSON.parse(line)
  })
  createInterface(child.stderr).on('line', line => {
    lastLines = [...lastLines, line].slice(-SHOWN_LINES)
    log(line)
  })
  // If the process ends before it reads its order, its last lines say why.
  child.stdin.on('error', () => {}).write(`${JSON.stringify(order)}\n`)
  await once(child, 'close')
  const ending = child.killed ? `The try took more than ${limitMs / 1000} s (--limit-secs).` : 'The try broke off.'
  if (seen.stage !== 'end') seen.problems.push([`${seen.stage}: ${ending}`, ...lastLines].join('\n  '))
  return seen
}
