import { printable } from '@waiter/base'
import { Command, CommanderError, Option } from 'commander'
import { type AddCommand, collect, orFolderToken, seconds, wholeNumber, withAsMe, withFormats } from './add-command.ts'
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
import { addStatusCommands, withWait } from './status-commands.ts'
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
  const program: Command = new Command('waiter')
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
  const add: AddCommand = (usage, description, run, parent = program) => {
    const command = parent.command(usage).description(description)
    command.action(async (...given: unknown[]) => {
      const options: GlobalOptions = command.optsWithGlobals()
      // A flag after the command overrides the same flag before it.
      const context = await createContext(io, { ...options, ...command.opts<GlobalOptions>() })
      finish(await run(context, ...(given.slice(0, -1) as never[])).catch(error => reportNotFound(io, command, error)))
    })
    return command
  }
  addDeploy(add)
  addPromote(add)
  addApply(add)
  addImport(add)
  addCompare(add)
  addStatusCommands(add)
  addReading(add)
  addClientCommands(add)
  addDelete(add)
  addKill(add)
  addPing(add)
  addLogs(add)
  addRun(add)
  addSimulate(add)
  addTokenCommands(add)
  addInstanceCommands(add)
  const maintenance = program.command('maintenance').description('take a token down, and up again')
  addMaintenance(add, maintenance)
  const instance = program.command('instance').description('replace or stop one instance of a service')
  addInstanceSignals(add, instance)
  const syncer = addSyncer(program, add)
  for (const command of [...program.commands, ...maintenance.commands, ...instance.commands, ...syncer])
    addGlobals(command)
  for (const command of addDataCommands(program, add)) addGlobals(command)
  for (const command of addSecretCommands(program, add)) addGlobals(command)
  for (const command of addRegistryCommands(program, add)) addGlobals(command)
  for (const command of addTagCommands(program, add)) addGlobals(command)
  for (const command of addTaskCommands(program, add)) addGlobals(command)
  addCluster(program, add, io)
  addOwnLogs(program, io, finish)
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

function addCluster(program: Command, add: AddCommand, io: Io): void {
  const cluster = program.command('cluster').description('manage the nodes of a cluster').enablePositionalOptions()
  addClusterLists(cluster, add)
  add(
    'transfer-leader <node>',
    'make another control node the leader',
    async (context, node) => {
      const { transferLeader } = await import('./commands/cluster.ts')
      return await transferLeader(context, node)
    },
    cluster,
  )
  add(
    'leave <node>',
    'remove a control node for good; its processes end',
    async (context, node, options) => {
      const { leaveCluster } = await import('./commands/cluster.ts')
      return await leaveCluster(context, node, options)
    },
    cluster,
  )
    .option('-f, --force', 'also if it is unreachable for good, or its host has data directories')
    .option('-t, --timeout <seconds>', 'how long to wait until it is gone', seconds(), LEAVE_S)
  addDraining(cluster, add)
  add(
    'snapshot <file>',
    'write a backup of tokens and their releases to a file',
    async (context, file, options) => {
      const { takeSnapshot } = await import('./commands/snapshots.ts')
      return await takeSnapshot(context, file, options)
    },
    cluster,
  ).option('--releases <dir>', 'keep the code in this directory, shared with other backups')
  add(
    'restore <file>',
    'load a backup, or one token from it',
    async (context, file, options) => {
      const { restoreSnapshot } = await import('./commands/snapshots.ts')
      return await restoreSnapshot(context, file, options)
    },
    cluster,
  )
    .option('-f, --force', "replace all tokens, or with --token another owner's; later changes are lost")
    .option('--token <name>', 'replace only this token, with its secrets')
    .option('--releases <dir>', 'the code that the file lacks (default: releases beside the file)')
  add(
    'recover',
    'write the tokens that Redis has lost back from the copy of the cluster',
    async (context, options) => {
      const { recoverTokens } = await import('./commands/snapshots.ts')
      return await recoverTokens(context, options)
    },
    cluster,
  ).option('--accept-loss', 'drop them instead, in all clusters that share the Redis')
  for (const command of cluster.commands) addGlobals(command)
  cluster
    .command('join')
    .description('start Waiter on this machine and join a cluster; the same as waiter up --join')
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

function addClusterLists(cluster: Command, add: AddCommand): void {
  withFormats(
    add(
      'members',
      'list the control nodes with their role, state and release',
      async (context, options) => {
        const { showMembers } = await import('./commands/cluster.ts')
        return await showMembers(context, options)
      },
      cluster,
    ),
  )
  withFormats(
    add(
      'platforms',
      'list the platforms that run instances; fails if one is unreachable',
      async (context, options) => {
        const { showPlatforms } = await import('./commands/platforms.ts')
        return await showPlatforms(context, options)
      },
      cluster,
    ),
  )
}

/** Adds the commands that drain and undrain a node. */
function addDraining(cluster: Command, add: AddCommand): void {
  for (const [kind, meaning] of [
    ['drain', 'take a node out of service: /status answers 503; if all nodes of a host drain, its instances move'],
    ['undrain', 'put a drained node back into service'],
  ] as const)
    add(
      `${kind} <node>`,
      meaning,
      async (context, node) => {
        const { changeDraining } = await import('./commands/cluster.ts')
        return await changeDraining(context, kind, node)
      },
      cluster,
    )
}

/** Adds `cluster logs`. It reads local files, so it works even if Waiter is not running. */
function addOwnLogs(program: Command, io: Io, finish: (exitCode: number) => void): void {
  program.commands
    .find(command => command.name() === 'cluster')
    ?.command('logs [files...]')
    .description('show the logs of the Waiter on this machine as text; - reads them from standard input')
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

function addApply(add: AddCommand): void {
  withFormats(
    withWait(
      add('apply [token]', 'create or change tokens as files describe them', async (context, token, options) => {
        const { apply } = await import('./commands/apply.ts')
        return await apply(context, token, options)
      })
        .requiredOption('-f, --filename <file>', 'YAML or JSON; - is standard input; may be repeated', collect)
        .option('-n, --dry-run', 'only print what would change'),
    ),
  )
}

function addImport(add: AddCommand): void {
  add('import <files...>', 'print Services of Knative as tokens for apply', async (context, files, options) => {
    const { importServices } = await import('./commands/import.ts')
    return await importServices(context, files, options)
  })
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

function addCompare(add: AddCommand): void {
  withFormats(
    add(
      'compare <old> <new>',
      'list tokens that would behave differently on a new server',
      async (context, from, to, options) => {
        const { compare } = await import('./commands/compare.ts')
        return await compare(context, [from, to], options)
      },
    ).option('-u, --user <name>', 'only tokens of this user'),
  )
}

function addReading(add: AddCommand): void {
  withFormats(
    add('tokens', 'list tokens', async (context, options) => {
      const { listTokens } = await import('./commands/tokens.ts')
      return await listTokens(context, options)
    })
      .addOption(new Option('-u, --user <name>', 'tokens of this user (default: yours)').conflicts('all'))
      .option('--all', 'tokens of all users')
      .alias('list'),
  )
  withFormats(
    add('show <token>', 'show a token and its services', async (context, token, options) => {
      const { showToken } = await import('./commands/show.ts')
      return await showToken(context, token, options)
    })
      .option('--no-services', 'the token only')
      .option('--reveal', 'show the values of env on a terminal, too; a pipe gets them anyway'),
  )
}

function addDelete(add: AddCommand): void {
  withFormats(
    add('delete <token>', 'delete a token that no service uses', async (context, token, options) => {
      const { deleteToken } = await import('./commands/delete.ts')
      return await deleteToken(context, token, options)
    })
      .option('--in-use', 'also if services use it')
      .option('--break-links', 'also if the links of other tokens name it')
      .option('--orphan', 'for administrators: a token that a Kubernetes object has left behind')
      .option('--all-clusters', 'in every cluster that has it')
      .option('-f, --force', 'the same as --in-use; with --original, the same as --all-clusters'),
  )
}

function addKill(add: AddCommand): void {
  withFormats(
    withAsMe(
      add('kill <token-or-id>', 'stop a service; the next request starts it again', async (context, name, options) => {
        const { kill } = await import('./commands/kill.ts')
        return await kill(context, name, options)
      }),
    )
      .option('-f, --force', 'do not ask if the token has several services')
      .option('--all-clusters', 'in every cluster where it runs')
      .option('-s, --service-id', 'the name is the id of a service')
      .option('-t, --timeout <seconds>', 'how long to wait for the routers', seconds(), KILL_S)
      .option('--ping', 'start the service again afterwards')
      .option('--no-ping', 'do not start it again (the default)')
      .option('--ping-timeout <seconds>', 'how long to wait until it runs again', seconds(), TIMEOUT_S)
      .option('--ping-wait', 'wait until it runs again', true)
      .option('--no-ping-wait', 'do not wait until it runs again'),
  )
}

function addPing(add: AddCommand): void {
  withFormats(
    withAsMe(
      add('ping <token-or-id>', 'start a service and wait until it runs', async (context, name, options) => {
        const { ping } = await import('./commands/ping.ts')
        return await ping(context, name, options)
      }),
    )
      .option('-t, --timeout <seconds>', 'how long to wait', seconds(), TIMEOUT_S)
      .option('-s, --service-id', 'the name is the id of a service')
      .option('-n, --no-wait', 'do not wait until it runs')
      .option('--all-clusters', 'also in clusters that only have a copy of the token'),
  )
}

function addLogs(add: AddCommand): void {
  add(
    'logs [token-or-id]',
    'show the output of all instances, also of those that have ended',
    orFolderToken(async (context, name, options) => {
      const { showLogs } = await import('./commands/logs.ts')
      return await showLogs(context, name, options)
    }),
  )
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
