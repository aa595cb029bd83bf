import { type Command, Help, type HelpConfiguration } from 'commander'
import { GROUPS } from './groups.ts'

/** Help is at most this wide, also in a pipe or a wider terminal. */
export const HELP_COLUMNS_MAX = 100

/** Lists the commands of `waiter` in groups, before its options. The help of a command keeps Commander's layout. */
export const HELP_LAYOUT: HelpConfiguration = {
  formatHelp: (command, help) =>
    command.parent === null ? formatOverview(command, help) : Help.prototype.formatHelp.call(help, command, help),
}

function formatOverview(program: Command, help: Help): string {
  const commands = help.visibleCommands(program)
  const grouped = GROUPS.flatMap(([, names]) => names)
  const others = commands.map(command => command.name()).filter(name => !grouped.includes(name))
  const termOf = (command: Command): string => [command.name(), ...command.aliases()].join('|')
  const width = Math.max(...commands.map(command => termOf(command).length))
  const groups = [...GROUPS, ['Other commands:', others] as const].flatMap(([heading, names]) => {
    const members = names.flatMap(name => commands.filter(command => command.name() === name))
    const items = members.map(one => help.formatItem(termOf(one), width, help.subcommandDescription(one), help))
    return help.formatItemList(heading, items, help)
  })
  const optionWidth = help.longestOptionTermLength(program, help)
  const options = help
    .visibleOptions(program)
    .map(option => help.formatItem(help.optionTerm(option), optionWidth, help.optionDescription(option), help))
  return [
    `Usage: ${help.commandUsage(program)}`,
    '',
    program.description(),
    '',
    ...groups,
    ...help.formatItemList('Options:', options, help),
    'Run waiter COMMAND --help for the options and examples of a command.',
  ].join('\n')
}
