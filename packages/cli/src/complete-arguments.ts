import type { Command, Option } from 'commander'

/** A new flag must not make the abbreviation of a released flag ambiguous, so these flags yield to others. */
const LATER_FLAGS: readonly unknown[] = ['--detect', '--release-step']

/**
 * Works around two gaps in Commander: expands abbreviated long flags (`--no-serv`), and appends `--help` to a command
 * group without a subcommand (`waiter instance`).
 */
export function completeArguments(command: Command, args: readonly string[]): string[] {
  const words = [...args]
  const isGroup = command.commands.length > 0
  // The arguments after the destination of `waiter ssh` belong to the remote command.
  const endsAtOperand = isGroup || command.registeredArguments.at(-1)?.name() === 'command'
  let areFlagsKnown = true
  let at = 0
  for (; at < words.length && words[at] !== '--'; at++) {
    const word = words[at] as string
    if (endsAtOperand && !word.startsWith('-'))
      return [...words.slice(0, at), ...completeRest(command, words.slice(at))]
    const flag = readFlag(command.options, word)
    areFlagsKnown &&= flag !== undefined
    words[at] = flag?.word ?? word
    if (flag?.takesNext) at++
  }
  return isGroup && areFlagsKnown && at === words.length ? [...words, '--help'] : words
}

function completeRest(parent: Command, [name = '', ...rest]: readonly string[]): string[] {
  const command = parent.commands.find(one => [one.name(), ...one.aliases()].includes(name))
  return [name, ...(command === undefined ? rest : completeArguments(command, rest))]
}

function readFlag(options: readonly Option[], word: string): { word: string; takesNext: boolean } | undefined {
  const [name = ''] = word.split('=', 1)
  const exact = options.filter(({ short, long }) => short === name || long === name)
  const longer = options.filter(({ long }) => /^--./.test(name) && long?.startsWith(name))
  const earlier = longer.filter(({ long }) => !LATER_FLAGS.includes(long))
  const [option, ...others] = [exact, earlier].find(found => found.length > 0) ?? longer
  if (option === undefined || others.length > 0) return undefined
  return {
    word: exact.length > 0 ? word : `${option.long}${word.slice(name.length)}`,
    takesNext: option.required && name === word,
  }
}
