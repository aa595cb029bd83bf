import { Command, InvalidArgumentError, Option } from 'commander'
import type { CommandContext } from './context.ts'

/** The code of a command. It receives the arguments that its usage declares, followed by the options. */
// biome-ignore lint/suspicious/noExplicitAny: commander passes what the usage text declares.
export type Run = (context: CommandContext, ...given: any[]) => Promise<number>

/** Creates the context of a command, runs its code, and takes the exit code. */
type Execute = (command: Command, run: (context: CommandContext) => Promise<number>) => Promise<void>

/** A command of `waiter`, or a group of commands. */
export class WaiterCommand extends Command {
  declare readonly commands: readonly WaiterCommand[]
  readonly #execute: Execute

  constructor(name: string | undefined, execute: Execute) {
    super(name)
    this.#execute = execute
  }

  override createCommand(name?: string): WaiterCommand {
    return new WaiterCommand(name, this.#execute)
  }

  /** Adds a command below this one, and returns it. */
  add(usage: string, description: string): WaiterCommand {
    return this.command(usage).description(description)
  }

  runs(run: Run): this {
    return this.action((...given: unknown[]) => this.#execute(this, context => run(context, ...given.slice(0, -1))))
  }

  /** Adds the flags for machine-readable output. */
  withFormats(): this {
    this.addOption(new Option('--json', 'print JSON').conflicts('yaml'))
    return this.addOption(new Option('--yaml', 'print YAML').conflicts('json'))
  }

  /** Adds the flag of the commands that start a token's service. */
  withAsMe(): this {
    return this.option('--as-me', "as an administrator, run another user's token under your own account")
  }

  withWait(meaning = 'start the version, and report whether it serves'): this {
    this.option('--wait', meaning)
    return this.option('--wait-timeout <seconds>', 'the same, with a limit other than 300', seconds())
  }
}

/** Loads the code of a command only when it runs. */
export function lazy(load: () => Promise<Run>): Run {
  return async (context, ...given) => await (await load())(context, ...given)
}

/** Lets a command whose first argument is `[token]` take the token of the working directory. */
export function orFolderToken(run: Run): Run {
  return async (context, named, ...rest) => {
    const { chooseToken } = await import('./lookup/choose-token.ts')
    return await run(context, await chooseToken(context, named), ...rest)
  }
}

/** Collects the values of a repeatable option. */
export function collect(value: string, before: readonly string[] | undefined): readonly string[] {
  return [...(before ?? []), value]
}

/** Returns a parser for an integer option within a range. */
export function wholeNumber(min: number, max: number): (text: string) => number {
  return text => {
    const value = Number(text)
    if (/^\d{1,7}$/.test(text) && value >= min && value <= max) return value
    throw new InvalidArgumentError(`It takes a whole number from ${min} to ${max}.`)
  }
}

/** The longest timeout is three weeks, because Node's timers overflow a few days later. */
export const TIMEOUT_S_MAX = 1_814_400

/** Returns a parser for a timeout in whole seconds, of at least `min`. */
export function seconds(min = 1): (text: string) => number {
  return text => {
    if (/^\d+$/.test(text) && Number(text) >= min) return Math.min(Number(text), TIMEOUT_S_MAX)
    throw new InvalidArgumentError(`It takes a whole number of seconds, at least ${min}.`)
  }
}
