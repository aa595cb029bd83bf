import { type Command, InvalidArgumentError, Option } from 'commander'
import type { CommandContext } from './context.ts'

/** Adds a command. `run` receives the arguments that its usage declares, followed by the options. */
export type AddCommand = (
  usage: string,
  description: string,
  // biome-ignore lint/suspicious/noExplicitAny: commander passes what the usage text declares.
  run: (context: CommandContext, ...given: any[]) => Promise<number>,
  parent?: Command,
) => Command

/** Lets a command whose first argument is `[token]` take the token of the working directory. */
export function orFolderToken(run: Parameters<AddCommand>[2]): Parameters<AddCommand>[2] {
  return async (context, named, ...rest) => {
    const { chooseToken } = await import('./lookup/choose-token.ts')
    return await run(context, await chooseToken(context, named), ...rest)
  }
}

/** Adds the flags for machine-readable output to a command. */
export function withFormats(command: Command): void {
  command
    .addOption(new Option('--json', 'print JSON').conflicts('yaml'))
    .addOption(new Option('--yaml', 'print YAML').conflicts('json'))
}

/** Adds the flag of the commands that start a token's service. */
export function withAsMe(command: Command): Command {
  return command.option('--as-me', "as an administrator, run another user's token under your own account")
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
