import { join } from 'node:path'
import type { Logger } from '@waiter/base'
import { replaceFile } from '@waiter/base/node'
import type { UserIdentity } from './accounts.ts'
import { UNVEIL } from './become-user.ts'
import type { Cgroup } from './cgroup.ts'
import { DotlessFolder } from './dotless/dotless-folder.ts'
import type { PrivateMount } from './dotless/private-mount.ts'
import { findBarrier } from './sandboxes.ts'
import type { Child } from './spawn/spawn-shell.ts'
import type { Spawner } from './spawn/spawner.ts'

/**
 * The file mode of the prelude, a script that Bash runs before an instance's command. It is world-readable. Waiter
 * opens it for the instance, which needs no access to its directory.
 */
const PRELUDE_MODE = 0o644

export interface InstanceShellOptions {
  readonly shell: string
  readonly dataDir: string
  /** The soft limit on open files (`ulimit -S -n`). If null, instances inherit Waiter's limit. */
  readonly openFiles: number | null
  readonly spawner: Spawner
  readonly log: Logger
}

/** The parameters for starting one command. */
export interface ShellStart {
  readonly command: string
  /** The directory for the files `stdout` and `stderr`. */
  readonly directory: string
  readonly workingDirectory: string
  readonly mount?: PrivateMount | undefined
  /** A line that is printed to stderr before the command runs. */
  readonly notice?: string | undefined
  readonly environment: Readonly<Record<string, string>>
  readonly identity: UserIdentity | null
  readonly cgroup: Cgroup | null
  /** The cgroup in which the service gets its share, in each hierarchy. With version 2, it contains `cgroup`. */
  readonly serviceCgroups?: readonly string[]
}

/**
 * Starts the commands of instances.
 *
 * Node cannot spawn a process in a cgroup or with different limits. So Bash sets up both before it runs the command, in
 * the prelude that `BASH_ENV` names. The user's command is not modified.
 */
export class InstanceShell {
  readonly #options: InstanceShellOptions
  readonly #prelude: string
  readonly #dotless: DotlessFolder
  #hasOtherUsers = false

  constructor(options: InstanceShellOptions) {
    this.#options = options
    this.#dotless = new DotlessFolder(options.dataDir, options.log)
    this.#prelude = join(options.dataDir, 'prelude.sh')
    replaceFile(this.#prelude, renderPrelude(options.openFiles), {
      mode: PRELUDE_MODE,
      isDurable: false,
      reserve: 'all',
    })
  }

  /** Starts a command. If this throws, the command may still be running. */
  start(start: ShellStart): Promise<Child> {
    const { command, directory, workingDirectory, environment, identity, cgroup } = start
    if (identity !== null) this.#warnOfBarrier()
    return this.#options.spawner.spawn({
      shell: this.#options.shell,
      command,
      directory,
      workingDirectory,
      mount: start.mount,
      environment: {
        ...chooseNpmShell(environment, this.#options.shell),
        ...environment,
        ...this.#dotless.showVariables(environment, workingDirectory),
        ...describePrelude(start),
      },
      identity,
      prelude: this.#prelude,
      gatedCgroup: cgroup?.version === 2 ? cgroup.path : null,
    })
  }

  /**
   * Warns if other users cannot traverse the path to the data directory. It warns once, because all instances are
   * affected.
   */
  #warnOfBarrier(): void {
    if (this.#hasOtherUsers) return
    this.#hasOtherUsers = true
    const { dataDir, log } = this.#options
    const barrier = findBarrier(dataDir)
    if (barrier === null) return
    log.warn(
      { barrier },
      `services of other users cannot use $HOME: run chmod o+x on this directory or choose another --data-dir`,
    )
  }
}

/** Makes npm run its scripts with Bash if a variable has a dot in its name, because `/bin/sh` may drop that variable. */
function chooseNpmShell(environment: ShellStart['environment'], shell: string): Record<string, string> {
  const names = Object.keys(environment)
  const isChosen = names.some(name => name.toLowerCase() === 'npm_config_script_shell')
  return !isChosen && names.some(name => name.includes('.')) ? { npm_config_script_shell: shell } : {}
}

/** Returns the environment variables that configure the Bash prelude. The prelude unsets them. */
function describePrelude({ environment, cgroup, notice, serviceCgroups = [] }: ShellStart): Record<string, string> {
  const shares = cgroup?.version === 1 ? serviceCgroups : []
  const ownFile = environment['BASH_ENV']
  return {
    BASH_ENV: '/dev/fd/3',
    ...(notice === undefined ? {} : { WAITER_NOTICE: notice }),
    ...(ownFile === undefined ? {} : { WAITER_BASH_ENV: ownFile }),
    ...(cgroup === null ? {} : cgroup.version === 1 ? { WAITER_CGROUP: cgroup.tasks } : { WAITER_GATE: '4' }),
    ...Object.fromEntries(shares.map((path, at) => [`WAITER_CGROUP_${at}`, join(path, 'tasks')])),
  }
}

function renderPrelude(openFiles: number | null): string {
  return `# Bash reads this before the command of an instance (BASH_ENV). Written by Waiter.
exec 3<&-
${UNVEIL}for WAITER_NAME in "\${!WAITER_CGROUP@}"; do echo 0 >"\${!WAITER_NAME}"; unset "$WAITER_NAME"; done 2>/dev/null
if [ -n "$WAITER_GATE" ]; then read -r -u 4 _; exec 4<&-; fi
if [ -n "$WAITER_NOTICE" ]; then echo "$WAITER_NOTICE" >&2; fi
${openFiles === null ? '' : `ulimit -S -n ${openFiles} 2>/dev/null\n`}unset BASH_ENV WAITER_NAME WAITER_GATE WAITER_NOTICE
if [ -n "$WAITER_BASH_ENV" ]; then
  export BASH_ENV="$WAITER_BASH_ENV"
  unset WAITER_BASH_ENV
  [ ! -f "$BASH_ENV" ] || . "$BASH_ENV"
fi
`
}
