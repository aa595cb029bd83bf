/** The `waiter` commands of a script, with their output piped. */

import { execFile } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { THIS_SYSTEM } from '@waiter/base/system'
import { fastKitchenCommand } from '@waiter/testkit'
import type { Io } from '../../packages/cli/src/io.ts'
import { helloService } from '../support/services.ts'
import { type Depth, describeJson, describeLines, type Facts } from './facts.ts'
import { importFrom, type Probe, type Subject } from './probe.ts'

interface Options {
  readonly stdin?: unknown
  /** With `keys`, only the exit code, the keys of JSON and the first line of a text are compared. */
  readonly depth?: Depth
  /** Distinguishes probes with the same command line. */
  readonly note?: string
}

const KEYS = { depth: 'keys' } as const
const READS = /^(tokens|ping|show|status|explain|history|logs|maintenance check|cluster (members|platforms)) ?/

/** These commands start a server, which takes over its process. */
const SERVERS = /^(up|supervise|cluster join) /

interface Result {
  readonly code: number
  readonly stdout: string
}

function executeAsProcess({ programs, directory }: Subject, words: readonly string[]): Promise<Result> {
  const main = join(programs, 'packages/cli/bin/waiter.mjs')
  const options = { cwd: directory, env: { HOME: directory }, timeout: 60_000 }
  return new Promise(resolve =>
    execFile(process.execPath, [main, ...words], options, (error, stdout) =>
      resolve({ code: Number(error?.code ?? 0), stdout }),
    ),
  )
}

/** Runs the release's own command in this process, because a process for each would cost a second of CPU time. */
async function execute(subject: Subject, words: readonly string[], stdin = ''): Promise<Result> {
  const { runProgram } = await importFrom<typeof import('../../packages/cli/src/program.ts')>(
    subject,
    'cli/src/program.ts',
  )
  const { exitCodeOf } = await importFrom<typeof import('../../packages/cli/src/errors.ts')>(
    subject,
    'cli/src/errors.ts',
  )
  let stdout = ''
  const io: Io = {
    out: text => {
      stdout += `${text}\n`
    },
    outBytes: async bytes => {
      stdout += Buffer.from(bytes).toString()
    },
    err: () => undefined,
    style: (_, text) => text,
    readStdin: async () => Buffer.from(stdin),
    stdinLines: async function* () {
      yield* stdin.split('\n')
    },
    ask: async () => undefined,
    askHidden: async () => undefined,
    isInteractive: false,
    columns: undefined,
    environment: { HOME: subject.directory },
    workingDirectory: subject.directory,
    homeDirectory: subject.directory,
    system: THIS_SYSTEM,
  }
  const code = await runProgram(['--url', subject.waiter.url, ...words], io).catch(exitCodeOf)
  return { code, stdout: stdout.replaceAll(subject.directory, 'DIRECTORY') }
}

/** In the command line, `CMD` stands for the command of a service, and `~` for the working directory. */
export function run(line: string, { stdin, depth = 'values', note }: Options = {}): Probe {
  return {
    name: `waiter ${line}${note === undefined ? '' : ` (${note})`}`,
    isRepeatable: READS.test(line.replace('--original ', '')),
    observe: async subject => {
      const words = line
        .split(' ')
        .map(word => (word === 'CMD' ? fastKitchenCommand() : word.replace('~', subject.directory)))
      const { code, stdout } = await execute(subject, words, JSON.stringify(stdin))
      if (/^[[{]/.test(stdout)) return [`exit code ${code}`, ...describeJson(JSON.parse(stdout), depth)]
      return [`exit code ${code}`, ...describeLines(stdout).slice(0, depth === 'keys' ? 1 : undefined)]
    },
  }
}

/** For a command that needs real streams or signals. */
export function runAsProcess(words: readonly string[]): Probe {
  return {
    name: `waiter ${words.join(' ')} (through a real pipe)`,
    isRepeatable: false,
    observe: async subject => {
      const { code, stdout } = await executeAsProcess(subject, ['--url', subject.waiter.url, ...words])
      return [`exit code ${code}`, ...describeLines(stdout)]
    },
  }
}

/** Lists the flags and subcommands that the help shows. */
async function describeHelp(subject: Subject, command: readonly string[]): Promise<Facts> {
  const words = [...command, '--help']
  // All of them take the flags of `up`.
  if (SERVERS.test(words.join(' ')) && command[0] !== 'up') return [`waiter has ${command.join(' ')}`]
  const { stdout } = await (command[0] === 'up' ? executeAsProcess : execute)(subject, words)
  const facts = [...stdout.matchAll(/^ {2}(?:(-\w), )?(--?[\w-]+)/gm)].flatMap(([, ...flags]) =>
    flags.flatMap(flag => (flag === undefined ? [] : `${['waiter', ...command].join(' ')} takes ${flag}`)),
  )
  const names = [...stdout.matchAll(/^ {2}(?!help|waiter)([a-z][a-z-]+)\S*( [[<]\S+)* {2}/gm)].map(
    ([, name = '']) => name,
  )
  // `help` marks a command that has subcommands. In other commands, such lines describe arguments.
  if (/^ {2}help /m.test(stdout) && command.length < 2)
    for (const name of names) facts.push(...(await describeHelp(subject, [...command, name])))
  return facts
}

const APPLIED = { stdin: helloService('applied') }

export const COMMANDS: readonly Probe[] = [
  { name: 'the commands and their flags', isRepeatable: false, observe: subject => describeHelp(subject, []) },
  ...['--version', '--original --version', 'nothing', 'show', 'show shop --nothing'].map(line => run(line)),
  run('create cart --cmd CMD --cpus 0.1 --mem 128 --version 1 --env.A b --scaling-policy waiter'),
  run('update cart --version 2'),
  run('update cart --version 2', { note: 'unchanged' }),
  run('--original update cart --metadata.team cart'),
  run('update cart --cpus many'),
  run('update cart --version 9 --output -'),
  run('apply applied -f - -n', APPLIED),
  run('apply applied -f -', APPLIED),
  run('apply applied -f - --json', APPLIED),
  run('apply -f missing.json'),
  run('init example'),
  run('init example', { note: 'the file exists' }),
  {
    name: 'the file of waiter init',
    isRepeatable: false,
    observe: async ({ directory }) =>
      describeJson(JSON.parse(readFileSync(join(directory, 'token.json'), 'utf8')), 'values'),
  },
  runAsProcess(['show', 'unknown']),
  run('ping cart'),
  run('ping cart --json', KEYS),
  run('--original ping cart'),
  ...['unknown', 'closed', 'half'].map(token => run(`ping ${token}`, KEYS)),
  ...['', '--original '].flatMap(mode =>
    [
      'tokens --user anna',
      'tokens --user anna --json',
      'tokens --user anna --yaml',
      'tokens --user nobody',
      'tokens --user nobody --json',
      'show cart',
      'show cart --no-services --json',
      'show cart --no-services --yaml',
      'show unknown',
      'show unknown --json',
    ].map(line => run(mode + line)),
  ),
  run('show cart --json', KEYS),
  run('status', KEYS),
  run('status --json', KEYS),
  run('explain cart --json', KEYS),
  run('explain unknown'),
  run('history cart', KEYS),
  run('history cart --json', KEYS),
  run('logs shop --file stdout'),
  run('logs unknown'),
  run('retry cart'),
  run('delete cart'),
  run('instance kill cart --force'),
  run('kill cart --force'),
  run('kill applied --force'),
  run('kill unknown --force'),
  run('rollback cart --to 1'),
  run('maintenance check applied'),
  run('maintenance start applied Closed'),
  run('maintenance check applied', { note: 'in maintenance' }),
  run('maintenance stop applied --no-ping'),
  run('cluster members', KEYS),
  run('cluster members --json', KEYS),
  run('cluster platforms', KEYS),
  run('cluster transfer-leader unknown'),
  run('cluster restore ~/missing'),
  run('delete cart --force'),
  run('delete applied --force --json'),
  run('delete unknown --force'),
]
