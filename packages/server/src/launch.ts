import { join } from 'node:path'
import { WaiterError } from '@waiter/base'
import { noteLeft } from '@waiter/cluster/host'
import { isStartedByNohup, requireMachine } from '@waiter/drivers/machine'
import { findSocketWarnings } from './config/engine-socket.ts'
import { listPlatforms } from './config/platforms.ts'
import { findOpenAccess } from './decisions/open-access.ts'
import { recordSettled } from './decisions/settled-file.ts'
import { announceReady, warnOfOpenAccess } from './launcher/announce.ts'
import { takeChildFlags } from './launcher/become-child.ts'
import { type RunningCluster, startCluster } from './launcher/cluster.ts'
import { openDataDirectory } from './launcher/data-directory.ts'
import { finishStart } from './launcher/finish-start.ts'
import { refuseLostSecret } from './launcher/lost-secret.ts'
import { parseOptions, renderUsage } from './launcher/options.ts'
import { refuseOutdatedPeers } from './launcher/outdated-cluster.ts'
import { readConfiguration } from './launcher/read-configuration.ts'
import { createLogger, type LogTarget } from './logging.ts'
import { releaseMemoryWhenIdle } from './process/release-memory.ts'
import type { SupervisorLink } from './reload/supervisor-link.ts'

/** A second signal within this time is ignored, because it is the same Ctrl-C, which npm or the shell has forwarded. */
const SAME_SIGNAL_MS = 500
/** The exit code for invalid arguments, as in the rest of the CLI. */
const EXIT_USAGE = 2

/** The options of `launch`. */
export interface LaunchOptions {
  /** The command name shown by `--help`, for example `npm start --`. */
  readonly command: string
  /** The channel to the supervisor. Set only under `waiter supervise`. */
  readonly supervisor?: SupervisorLink
}

/**
 * Runs this host in the foreground until Ctrl-C, for `npm start` and `waiter up`. It takes over the signals, output and
 * exit of the process. This is the only part of the server that prints for users.
 */
export async function launch(args: readonly string[], { command, supervisor }: LaunchOptions): Promise<void> {
  try {
    await run(args, command, supervisor)
  } catch (error) {
    if (error instanceof WaiterError) {
      process.stderr.write(`waiter: ${error.message}\n`)
      await supervisor?.fail(error.message)
      process.exit(error.code === 'WTR_USAGE' ? EXIT_USAGE : 1)
    }
    process.stderr.write('waiter: a bug kept Waiter from starting\n')
    console.error(error)
    process.exit(1)
  }
}

async function run(args: readonly string[], command: string, supervisor: SupervisorLink | undefined): Promise<void> {
  const options = parseOptions(args, command)
  if (options === 'help') {
    process.stdout.write(renderUsage(command))
    return
  }
  if (options.isCheck && supervisor !== undefined)
    throw new WaiterError('--check needs waiter up', { code: 'WTR_USAGE' })
  if (!options.hasLauncher) {
    if (supervisor !== undefined) throw new WaiterError('--no-launcher needs waiter up', { code: 'WTR_USAGE' })
    takeChildFlags(options.roles)
  }
  const { settings, shownSettings, warnings, settled } = await readConfiguration(options)
  const hasSecret = settings['password-store-config'].configured.passwords.length > 0
  if (!hasSecret && options.secretFile === undefined) refuseLostSecret(options.dataDirectory)
  if (options.roles !== 'router') requireMachine()
  const predecessor = await supervisor?.prepare(settings, options.port ?? settings.port)
  await refuseOutdatedPeers(options, settings, predecessor !== undefined)
  if (options.isCheck) {
    for (const problem of warnings) process.stderr.write(`waiter: ${problem}\n`)
    process.stdout.write('This release of Waiter accepts the configuration.\n')
    return
  }
  await supervisor?.waitForTurn()
  const data = openDataDirectory(options.dataDirectory, {
    secretFile: options.secretFile,
    isShared: options.join.length > 0 && !hasSecret,
  })
  process.on('exit', () => data.release())
  const logTarget: LogTarget = options.isJson
    ? { kind: 'stderr' }
    : { kind: 'file', path: join(data.paths.logs, 'waiter.log'), bytesMax: settings.log['file-bytes-max'] }
  const log = createLogger('waiter', settings.log.level, logTarget)
  recordSettled(data.paths.path, settled, log)
  if (!options.isJson) process.stdout.write(`Starting Waiter in ${data.paths.path} …\n`)

  let cluster: RunningCluster | undefined
  const starting = startCluster({
    options,
    settings,
    shownSettings,
    data,
    logTarget,
    onOutdated: exitWith,
    log,
    predecessor,
  })
  stopOnSignal(async () => {
    if (!options.isJson) process.stdout.write('\nStopping Waiter and what it started (Ctrl-C again: at once) …\n')
    cluster ??= await finishStart(starting)
    if (!options.isJson && cluster.moveMs > 0)
      process.stdout.write(
        `What runs here is started on other hosts first, for at most ${cluster.moveMs / 1_000} s …\n`,
      )
    await cluster.stop(settings['shutdown-grace-ms'])
  })
  cluster = await starting
  if (!cluster.isOneProcess) releaseMemoryWhenIdle()
  supervisor?.serve(cluster.handover, data.paths.path)
  announceReady(cluster, { isJson: options.isJson, data: data.paths, platforms: listPlatforms(settings) })
  const socket = options.roles === 'router' ? undefined : settings['scheduler-config'].containers?.socket
  for (const problem of [...warnings, ...findSocketWarnings(socket)]) {
    log.warn({}, problem)
    if (!options.isJson) process.stderr.write(`waiter: ${problem}\n`)
  }
  const openAccess = findOpenAccess(settings)
  if (openAccess !== undefined) {
    log.warn({}, openAccess.problem)
    if (!options.isJson) warnOfOpenAccess(openAccess.problem)
  }
  await cluster.left
  noteLeft(data.paths.host)
  process.stderr.write('waiter: this host has left the cluster; its Waiter ends\n')
  await cluster.stop(settings['shutdown-grace-ms'])
  process.exit(0)
}

/**
 * Prints the reason and exits the launcher, which makes its routers and control processes exit too. Instances keep
 * running, and the next start of Waiter adopts them.
 */
function exitWith(why: string): void {
  process.stderr.write(`waiter: ${why}\n`)
  process.exit(1)
}

/** The first signal stops gracefully. A later second signal stops immediately. */
function stopOnSignal(stop: () => Promise<void>): void {
  let firstAtMs = 0
  const onSignal = (): void => {
    if (firstAtMs === 0) {
      firstAtMs = performance.now()
      stop().then(
        () => process.exit(0),
        (error: Error) => exitWith(error.message),
      )
    } else if (performance.now() - firstAtMs > SAME_SIGNAL_MS) process.exit(1)
  }
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, onSignal)
  process.on('SIGHUP', isStartedByNohup() ? () => undefined : onSignal)
}
