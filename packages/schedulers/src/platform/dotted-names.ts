/** A command for `/bin/sh -c`, and its environment. */
export interface ShellCommand {
  readonly command: string
  readonly variables: Readonly<Record<string, string>>
}

const ALIAS = 'WAITER_DOTTED_'

/**
 * Changes a command for a container so that it gets variables such as `spring.profiles.active`.
 *
 * The `/bin/sh` of Debian and Ubuntu drops variables with a dot in their name. So each value also travels under a plain
 * name, and `env` restores it for Bash, which these images have. Other images keep their `/bin/sh`.
 */
export function carryDottedNames({ command, variables }: ShellCommand): ShellCommand {
  const dotted = Object.entries(variables).filter(([name]) => name.includes('.'))
  if (dotted.length === 0 || command === '') return { command, variables }
  const removals = dotted.map((_, index) => `-u ${ALIAS}${index}`)
  const assignments = dotted.map(([name], index) => `${quote(name)}="$${ALIAS}${index}"`)
  const shell = '"$(command -v bash || echo /bin/sh)"'
  return {
    command: ['exec env', ...removals, ...assignments, shell, '-c', quote(command)].join(' '),
    variables: { ...variables, ...Object.fromEntries(dotted.map(([, value], index) => [`${ALIAS}${index}`, value])) },
  }
}

function quote(text: string): string {
  return `'${text.replaceAll("'", `'\\''`)}'`
}
