import type { Argument, Command, Option } from 'commander'
import type { GlobalOptions } from '../context.ts'

export interface Choice {
  readonly word: string
  readonly description: string
}

/** The possible values of the word that is being typed. */
export interface Choices {
  /** The values that the command tree knows. */
  readonly known: readonly Choice[]
  /** The source of further values. */
  readonly source?: 'tokens' | 'clusters' | 'files' | 'tags'
  /** The token whose tags are meant. */
  readonly token?: string | undefined
  /** The text that precedes a value in the same word, such as `--level=`. */
  readonly prefix?: string
}

/** The state after the complete words of a command line. */
interface Position {
  command: Command
  operands: string[]
  /** The option whose value comes next. `unknown` is a parameter of a token, such as `--min-instances`. */
  awaited: Option | 'unknown' | undefined
  areOptionsOver: boolean
  readonly globals: Record<string, string>
}

/** The name of an argument or of an option's value says where its values come from. */
const SOURCES = [
  ['tokens', /token|destination/],
  ['tags', /^tag$/],
  ['files', /file|dir|folder/],
  ['clusters', /^(?:clusters?|old|new)$/],
] as const

/**
 * Walks the command tree along the arguments, of which the last one is being typed.
 *
 * @returns the choices for the last argument, and the flags that select a Waiter
 */
export function findChoices(program: Command, words: readonly string[]): Choices & { readonly globals: GlobalOptions } {
  const position: Position = { command: program, operands: [], awaited: undefined, areOptionsOver: false, globals: {} }
  for (const word of words.slice(0, -1)) advance(position, word)
  return { ...choicesAt(position, words.at(-1) ?? ''), globals: position.globals }
}

function advance(position: Position, word: string): void {
  const { command, awaited } = position
  if (awaited !== undefined) {
    const name = awaited === 'unknown' ? '' : awaited.name()
    if (['url', 'cluster', 'config'].includes(name)) position.globals[name] = word
    position.awaited = undefined
  } else if (position.areOptionsOver || !/^-./.test(word)) {
    const child = command.commands.find(one => [one.name(), ...one.aliases()].includes(word))
    if (child !== undefined) position.command = child
    // `waiter help COMMAND` takes the names of commands again.
    else if (word !== 'help' || command.commands.length === 0) position.operands.push(word)
  } else if (word === '--') position.areOptionsOver = true
  else {
    const [flag = ''] = word.split('=', 1)
    const option = findOption(command, flag)
    const takesParameters = command.registeredArguments.at(-1)?.name() === 'parameters'
    position.awaited = option?.required ? option : option === undefined && takesParameters ? 'unknown' : undefined
    if (flag !== word && position.awaited !== undefined) advance(position, word.slice(flag.length + 1))
  }
}

function choicesAt({ command, operands, awaited, areOptionsOver }: Position, word: string): Choices {
  if (awaited !== undefined) return choicesOfOption(awaited === 'unknown' ? undefined : awaited)
  const help = command.createHelp()
  if (word.startsWith('-') && !areOptionsOver) {
    const [flag = ''] = word.split('=', 1)
    if (flag !== word) return { ...choicesOfOption(findOption(command, flag)), prefix: `${flag}=` }
    const options = help.visibleOptions(command)
    return { known: options.map(({ long, short, description }) => ({ word: long ?? short ?? '', description })) }
  }
  if (command.commands.length > 0) {
    const commands = operands.length === 0 ? help.visibleCommands(command) : []
    return { known: commands.map(one => ({ word: one.name(), description: one.description() })) }
  }
  const declared = command.registeredArguments
  const argument = declared[operands.length] ?? declared.findLast(({ variadic }) => variadic)
  return argument === undefined ? { known: [] } : { ...choicesOfValue(argument, argument.name()), token: operands[0] }
}

function findOption({ options }: Command, flag: string): Option | undefined {
  return options.find(({ short, long }) => short === flag || long === flag)
}

function choicesOfOption(option: Option | undefined): Choices {
  if (option === undefined) return { known: [] }
  return choicesOfValue(option, option.long === '--cluster' ? 'cluster' : (/<(.*)>/.exec(option.flags)?.[1] ?? ''))
}

function choicesOfValue({ argChoices }: Argument | Option, name: string): Choices {
  if (argChoices !== undefined) return { known: argChoices.map(word => ({ word, description: '' })) }
  const [source] = SOURCES.find(([, pattern]) => pattern.test(name)) ?? []
  return { known: [], ...(source === undefined ? {} : { source }) }
}
