// The flags with which `create`, `update` and `init` set the keys of a token.
import { type Command, Help, Option } from 'commander'
import { collect } from './add-command.ts'
import { MAIN_KEYS } from './help/main-keys.ts'

const OTHER_KEYS = [
  ['-n, --name <name>', 'name of the service'],
  ['-o, --owner <user>', 'owner of the token'],
  ['-t, --cmd-type <type>', 'kind of the command'],
  ['--ports <count>', 'how many ports an instance gets'],
] as const
/** Commander parses these flags and `--env`, so they may be abbreviated. `readTokenWords` parses all others. */
const DECLARED = ['name', 'owner', 'version', 'cmd', 'cmdType', 'cpus', 'mem', 'concurrencyLevel', 'ports'] as const
type ParameterOptions = Readonly<Partial<Record<(typeof DECLARED)[number], string>>>

/** Makes a command treat unknown flags as token parameters. Its help lists the main ones first. */
export function addParameters(command: Command): Command {
  const listed = [
    ...MAIN_KEYS.map(row => new Option(...row).helpGroup('The parameters that most services need:')),
    ...OTHER_KEYS.map(row => new Option(row[0], row[1]).helpGroup('Other parameters:')),
  ]
  for (const option of listed) {
    if (option.name() === 'env') command.addOption(option.argParser(collect))
    else if (DECLARED.some(name => name === option.attributeName())) command.addOption(option)
  }
  return command
    .configureHelp({ visibleOptions: () => [...new Set([...listed, ...new Help().visibleOptions(command)])] })
    .allowUnknownOption()
    .addHelpText(
      'after',
      '\nAny other parameter is a flag of its name: --grace-period-secs 60 --metadata.team web\n' +
        `A list is JSON: --no-wake '[{"path": "/robots.txt"}]'\n` +
        'docs/reference/parameters.md lists all parameters by purpose.',
    )
}

export function parametersOf(options: ParameterOptions): Record<string, string | undefined> {
  const { cmdType, concurrencyLevel, ...others } = Object.fromEntries(DECLARED.map(key => [key, options[key]]))
  return { ...others, 'cmd-type': cmdType, 'concurrency-level': concurrencyLevel }
}

/** Returns the arguments that `readTokenWords` parses. */
export function wordsOf(
  token: string | undefined,
  rest: readonly string[],
  options: { readonly env?: readonly string[] },
): readonly string[] {
  const variables = (options.env ?? []).map(assignment => `--env=${assignment}`)
  return [...variables, ...(token === undefined ? [] : [token]), ...rest]
}
