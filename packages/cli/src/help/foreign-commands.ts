const SCALE = [
  'Waiter scales a service with its traffic. To set the limits:',
  'update TOKEN --min-instances 1 --max-instances 10',
]
const VARIABLES = [
  'To set a variable, to set a secret, or to see the settings:',
  'update TOKEN --env NAME=VALUE',
  'secrets set TOKEN NAME',
  'show TOKEN',
]
const DOMAINS = ['To give a service a host name:', 'deploy --host example.com']
const DELETE = ['To delete a service and its token:', 'delete TOKEN --in-use']
const LAUNCH = ['To run the application in this folder:', 'deploy']
const EXEC = ["To run a command with a service's code, secrets and data:", 'run TOKEN -- COMMAND']

/** The commands of other platforms. Each has a sentence, and then our command lines without `waiter`. */
export const FOREIGN_COMMANDS: ReadonlyMap<string, readonly string[]> = new Map([
  ['scale', SCALE],
  ['autoscale', SCALE],
  ['env', VARIABLES],
  ['config', VARIABLES],
  ['variables', VARIABLES],
  ['domain', DOMAINS],
  ['domains', DOMAINS],
  ['destroy', DELETE],
  ['remove', DELETE],
  ['rm', DELETE],
  ['launch', LAUNCH],
  ['push', LAUNCH],
  ['exec', EXEC],
  ['console', EXEC],
  ['apps', ['To list your services:', 'status']],
  ['releases', ['To list the versions of a service:', 'history TOKEN']],
])

/**
 * Returns the error for a command of another platform, or undefined for any other word. Of a name with colons, such as
 * `config:set` or `ps:scale`, the first known part counts.
 */
export function explainForeignCommand(word: string): string | undefined {
  const [sentence, ...lines] =
    word
      .split(':')
      .map(part => FOREIGN_COMMANDS.get(part))
      .find(Boolean) ?? []
  if (sentence === undefined) return undefined
  return [`waiter: unknown command '${word}'`, sentence, ...lines.map(line => `  waiter ${line}`)].join('\n')
}
