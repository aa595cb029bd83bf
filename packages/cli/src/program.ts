import { printable } from '@waiter/base'
import { type Command, CommanderError, Option } from 'commander'
import { collect, lazy, orFolderToken, seconds, WaiterCommand, wholeNumber } from './add-command.ts'
import { addClientCommands, addSelfCommands } from './client-commands.ts'
import type { OwnLogsOptions } from './commands/own-logs.ts'
import { completeArguments } from './complete-arguments.ts'
import { createContext, type GlobalOptions, wantsOriginal } from './context.ts'
import { addDataCommands } from './data-commands.ts'
import { addDeploy, addPromote } from './deploy-command.ts'
import { EXIT, isNotFound } from './errors.ts'
import { addExamples } from './help/examples.ts'
import { explainForeignCommand } from './help/foreign-commands.ts'
import { HELP_COLUMNS_MAX, HELP_LAYOUT } from './help/format-help.ts'
import { addInstanceCommands, addInstanceSignals } from './instance-commands.ts'
import type { Io } from './io.ts'
import { addRegistryCommands } from './registry-commands.ts'
import { addRun } from './run-command.ts'
import { addSecretCommands } from './secret-commands.ts'
import { addServerCommands, requireHost } from './server-commands.ts'
import { addSimulate } from './simulate-command.ts'
import { addStatusCommands } from './status-commands.ts'
import { addSyncer } from './syncer-commands.ts'
import { addTagCommands } from './tag-commands.ts'
import { addTaskCommands } from './task-commands.ts'
import { addMaintenance, addTokenCommands } from './token-commands.ts'
import { VERSION } from './version.ts'

const TIMEOUT_S = 300
const KILL_S = 30
const LEAVE_S = 60
const LINES = 200
const LINES_MAX = 1_000_000
const ORIGINAL_FLAG = [
  '--original',
  'behave as the command of the original Waiter (or set WAITER_ORIGINAL=true)',
] as const
const GLOBALS_HEADING = 'Options of every command:'

/**
 * Parses the command line and runs the command. Global flags go before the command. Their long forms may also follow
 * it; the short forms cannot, because some commands give them other meanings.
 *
 * @returns the exit code
 * @throws WaiterError if the command fails
 */
export async function runProgram(args: readonly string[], io: Io): Promise<number> {
  let exitCode: number = EXIT.ok
  const program = createProgram(io, code => {
    exitCode = code
  })
  const isOriginal = wantsOriginal(io, { original: args.includes('--original') })
  program.version(isOriginal ? `waiter version ${VERSION}` : VERSION, '--version', 'print the version')
  try {
    await program.parseAsync(completeArguments(program, args), { from: 'user' })
    return exitCode
  } catch (error) {
    if (error instanceof CommanderError) return error.exitCode === 0 ? EXIT.ok : EXIT.usage
    throw error
  }
}

/** Builds the tree of all commands. A command passes its exit code to `finish`. */
export function createProgram(io: Io, finish: (exitCode: number) => void): Command {
  const helpWidth = (): number => Math.min(io.columns || HELP_COLUMNS_MAX, HELP_COLUMNS_MAX)
  const program: WaiterCommand = new WaiterCommand('waiter', async (command, run) => {
    const options: GlobalOptions = command.optsWithGlobals()
    // A flag after the command overrides the same flag before it.
    const context = await createContext(io, { ...options, ...command.opts<GlobalOptions>() })
    finish(await run(context).catch(error => reportNotFound(io, command, error)))
  })
    .description('Runs HTTP services when, and only when, there is traffic.')
    .helpOption('-h, --help', 'print help')
    .helpCommand('help [command]', 'print help of a command')
    .enablePositionalOptions()
    .showHelpAfterError('(waiter --help, or waiter COMMAND --help, says more)')
    .exitOverride()
    .configureHelp(HELP_LAYOUT)
    .configureOutput({
      getOutHelpWidth: helpWidth,
      getErrHelpWidth: helpWidth,
      writeOut: text => io.out(text.trimEnd()),
      writeErr: text => io.err(text.trimEnd()),
      outputError: (text, write) =>
        write(explainForeignCommand(program.args[0] ?? '') ?? text.replace(/^error: /, 'waiter: ')),
    })
    .addOption(new Option('-c, --cluster <name>', 'a cluster of the configuration'))
    .addOption(
      new Option(
        '-u, --url <url>',
        'the URL of a Waiter (default: $WAITER_URL, else that of waiter login, else http://127.0.0.1:9091)',
      ),
    )
    .addOption(new Option('-C, --config <file>', 'configuration (default: ./.waiter.json, else ~/.waiter.json)'))
    .addOption(new Option('-v, --verbose', 'print each request'))
    .option(...ORIGINAL_FLAG)
  addDeploy(program)
  addPromote(program)
  addApply(program)
  addImport(program)
  addCompare(program)
  addStatusCommands(program)
  addReading(program)
  addClientCommands(program)
  addDelete(program)
  addKill(program)
  addPing(program)
  addLogs(program)
  addRun(program)
  addSimulate(program)
  addTokenCommands(program)
  addInstanceCommands(program)
  addMaintenance(program.add('maintenance', 'take a token down, and up again'))
  addInstanceSignals(program.add('instance', 'replace or stop one instance of a service'))
  addSyncer(program)
  addDataCommands(program)
  addSecretCommands(program)
  addRegistryCommands(program)
  addTagCommands(program)
  addTaskCommands(program)
  const cluster = program.add('cluster', 'manage the nodes of a cluster').enablePositionalOptions()
  addClusterCommands(cluster)
  for (const command of program.commands.flatMap(one => [one, ...one.commands])) addGlobals(command)
  addJoin(cluster, io)
  addOwnLogs(cluster, io, finish)
  addServerCommands(program, io)
  addSelfCommands(program, io)
  addExamples(program)
  return program
}

/**
 * Prints a "not found" error as command output, and returns the failure exit code. The message goes to stdout, or to
 * stderr if stdout carries JSON, YAML, a log or a URL.
 */
function reportNotFound(io: Io, command: Command, error: unknown): number {
  if (!isNotFound(error)) throw error
  const { json, yaml } = command.opts()
  const line = `No matching data found: ${error.message}`
  if (json || yaml || ['logs', 'export', 'open', 'run'].includes(command.name())) io.err(`waiter: ${line}`)
  else io.out(printable(line))
  return EXIT.failed
}

function addGlobals(command: Command): void {
  for (const [flags, description] of [
    ['--cluster <name>', 'a cluster of the configuration'],
    ['--url <url>', 'the URL of a Waiter'],
    ['--config <file>', 'configuration'],
    ['--verbose', 'print each request'],
    ORIGINAL_FLAG,
  ] as const)
    command.addOption(new Option(flags, description).helpGroup(GLOBALS_HEADING))
}

function addClusterCommands(cluster: WaiterCommand): void {
  cluster
    .add('members', 'list the control nodes with their role, state and release')
    .runs(lazy(async () => (await import('./commands/cluster.ts')).showMembers))
    .withFormats()
  cluster
    .add('platforms', 'list the platforms that run instances; fails if one is unreachable')
    .runs(lazy(async () => (await import('./commands/platforms.ts')).showPlatforms))
    .withFormats()
  cluster
    .add('transfer-leader <node>', 'make another control node the leader')
    .runs(lazy(async () => (await import('./commands/cluster.ts')).transferLeader))
  cluster
    .add('leave <node>', 'remove a control node for good; its processes end')
    .runs(lazy(async () => (await import('./commands/cluster.ts')).leaveCluster))
    .option('-f, --force', 'also if it is unreachable for good, or its host has data directories')
    .option('-t, --timeout <seconds>', 'how long to wait until it is gone', seconds(), LEAVE_S)
  addDraining(cluster)
  cluster
    .add('snapshot <file>', 'write a backup of tokens and their releases to a file')
    .runs(lazy(async () => (await import('./commands/snapshots.ts')).takeSnapshot))
    .option('--releases <dir>', 'keep the code in this directory, shared with other backups')
  cluster
    .add('restore <file>', 'load a backup, or one token from it')
    .runs(lazy(async () => (await import('./commands/snapshots.ts')).restoreSnapshot))
    .option('-f, --force', "replace all tokens, or with --token another owner's; later changes are lost")
    .option('--token <name>', 'replace only this token, with its secrets')
    .option('--releases <dir>', 'the code that the file lacks (default: releases beside the file)')
  cluster
    .add('recover', 'write the tokens that Redis has lost back from the copy of the cluster')
    .runs(lazy(async () => (await import('./commands/snapshots.ts')).recoverTokens))
    .option('--accept-loss', 'drop them instead, in all clusters that share the Redis')
}

function addJoin(cluster: WaiterCommand, io: Io): void {
  cluster
    .add('join', 'start Waiter on this machine and join a cluster; the same as waiter up --join')
    .usage('HOST:PORT [options]   (waiter up --help lists them)')
    .argument('<seed>', 'gRPC address of a control node')
    .argument('[options...]')
    .helpOption(false)
    .allowUnknownOption()
    .passThroughOptions()
    .action(async (seed: string, args: string[]) => {
      requireHost(io, 'cluster join')
      const { launch } = await import('@waiter/server/launch')
      await launch(['--join', seed, ...args], { command: 'waiter up' })
    })
}

/** Adds the commands that drain and undrain a node. */
function addDraining(cluster: WaiterCommand): void {
  for (const [kind, meaning] of [
    ['drain', 'take a node out of service: /status answers 503; if all nodes of a host drain, its instances move'],
    ['undrain', 'put a drained node back into service'],
  ] as const)
    cluster.add(`${kind} <node>`, meaning).runs(async (context, node) => {
      const { changeDraining } = await import('./commands/cluster.ts')
      return await changeDraining(context, kind, node)
    })
}

/** Adds `cluster logs`. It reads local files, so it works even if Waiter is not running. */
function addOwnLogs(cluster: WaiterCommand, io: Io, finish: (exitCode: number) => void): void {
  cluster
    .add('logs [files...]', 'show the logs of the Waiter on this machine as text; - reads them from standard input')
    .option('--data-dir <dir>', 'its data directory (default: the one of waiter up)')
    .option('-n, --lines <count>', 'how many of the last lines', wholeNumber(0, LINES_MAX), LINES)
    .addOption(
      new Option('--level <level>', 'hide less important lines')
        .choices(['debug', 'info', 'warn', 'error'])
        .default('info'),
    )
    .action(async (files: string[], options: OwnLogsOptions) => {
      const { showOwnLogs } = await import('./commands/own-logs.ts')
      finish(await showOwnLogs(io, files, options))
    })
}

function addApply(program: WaiterCommand): void {
  program
    .add('apply [token]', 'create or change tokens as files describe them')
    .runs(lazy(async () => (await import('./commands/apply.ts')).apply))
    .requiredOption('-f, --filename <file>', 'YAML or JSON; - is standard input; may be repeated', collect)
    .option('-n, --dry-run', 'only print what would change')
    .withWait()
    .withAsMe()
    .withFormats()
}

function addImport(program: WaiterCommand): void {
  program
    .add('import <files...>', 'print Services of Knative as tokens for apply')
    .runs(lazy(async () => (await import('./commands/import.ts')).importServices))
    .option('--accept-loss', 'print the tokens even if some behaviour is lost')
    .option('--auto-tune', "scale by Waiter's own policy with auto-tune, instead of by Knative's rules")
    .option('--domain <domain>', 'domain of Knative; the tokens get the host names that the services have there')
    .addOption(
      new Option('--fail-on-loss', 'print nothing if some behaviour is lost (the default)').conflicts('acceptLoss'),
    )
    .option('--objects', 'print WaiterToken objects for kubectl apply instead')
    .option('--public', 'callers need no login, as in Knative; cluster-local services stay internal')
    .option('--run-as-user <user>', 'user that the services run as (default: the user who asks)')
}

function addCompare(program: WaiterCommand): void {
  program
    .add('compare <old> <new>', 'list tokens that would behave differently on a new server')
    .runs(lazy(async () => (await import('./commands/compare.ts')).compare))
    .option('-u, --user <name>', 'only tokens of this user')
    .withFormats()
}

function addReading(program: WaiterCommand): void {
  program
    .add('tokens', 'list tokens')
    .runs(lazy(async () => (await import('./commands/tokens.ts')).listTokens))
    .addOption(new Option('-u, --user <name>', 'tokens of this user (default: yours)').conflicts('all'))
    .option('--all', 'tokens of all users')
    .alias('list')
    .withFormats()
  program
    .add('show <token>', 'show a token and its services')
    .runs(lazy(async () => (await import('./commands/show.ts')).showToken))
    .option('--no-services', 'the token only')
    .option('--reveal', 'show the values of env on a terminal, too; a pipe gets them anyway')
    .withFormats()
}

function addDelete(program: WaiterCommand): void {
  program
    .add('delete <token>', 'delete a token that no service uses')
    .runs(lazy(async () => (await import('./commands/delete.ts')).deleteToken))
    .option('--in-use', 'also if services use it')
    .option('--break-links', 'also if the links of other tokens name it')
    .option('--orphan', 'for administrators: a token that a Kubernetes object has left behind')
    .option('--all-clusters', 'in every cluster that has it')
    .option('-f, --force', 'the same as --in-use; with --original, the same as --all-clusters')
    .withFormats()
}

function addKill(program: WaiterCommand): void {
  program
    .add('kill <token-or-id>', 'stop a service; the next request starts it again')
    .runs(lazy(async () => (await import('./commands/kill.ts')).kill))
    .withAsMe()
    .option('-f, --force', 'do not ask if the token has several services')
    .option('--all-clusters', 'in every cluster where it runs')
    .option('-s, --service-id', 'the name is the id of a service')
    .option('-t, --timeout <seconds>', 'how long to wait for the routers', seconds(), KILL_S)
    .option('--ping', 'start the service again afterwards')
    .option('--no-ping', 'do not start it again (the default)')
    .option('--ping-timeout <seconds>', 'how long to wait until it runs again', seconds(), TIMEOUT_S)
    .option('--ping-wait', 'wait until it runs again', true)
    .option('--no-ping-wait', 'do not wait until it runs again')
    .withFormats()
}

function addPing(program: WaiterCommand): void {
  program
    .add('ping <token-or-id>', 'start a service and wait until it runs')
    .runs(lazy(async () => (await import('./commands/ping.ts')).ping))
    .withAsMe()
    .option('-t, --timeout <seconds>', 'how long to wait', seconds(), TIMEOUT_S)
    .option('-s, --service-id', 'the name is the id of a service')
    .option('-n, --no-wait', 'do not wait until it runs')
    .option('--all-clusters', 'also in clusters that only have a copy of the token')
    .withFormats()
}

function addLogs(program: WaiterCommand): void {
  program
    .add('logs [token-or-id]', 'show the output of all instances, also of those that have ended')
    .runs(orFolderToken(lazy(async () => (await import('./commands/logs.ts')).showLogs)))
    .option('-s, --service-id', 'the name is the id of a service')
    .option('-i, --instance <id>', 'only this instance; the end of its id is enough')
    .option('--file <name>', "show a file of one instance's working directory; may be repeated", collect)
    .option(
      '-n, --lines <count>',
      'how many of the last lines (default: 200, or all with --since)',
      wholeNumber(0, LINES_MAX),
    )
    .option('--release', "show the output of the latest version's release step instead")
    .option('--since <time>', 'only lines after this time: 10m, 12h, 2d, or "2026-01-31 22:00"')
    .option('--until <time>', 'only lines before this time')
    .option('-f, --follow', 'keep printing new lines, also of new instances and versions')
    .option('--json', 'print each line as a JSON object')
}
