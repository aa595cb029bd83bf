/**
 * The token keys that most services need, as flags with their purposes. The help of the commands that write tokens
 * opens with them, and so does docs/reference/parameters.md.
 */
export const MAIN_KEYS: readonly (readonly [flags: string, purpose: string])[] = [
  ['-C, --cmd <command>', 'command that starts the server'],
  ['-c, --cpus <number>', 'CPUs of an instance'],
  ['-m, --mem <amount>', 'memory of an instance, in MiB or with a unit: 512, 512Mi, 1Gi'],
  ['-v, --version <text>', 'version of the service'],
  ['--env <NAME=VALUE>', 'set a variable; may be repeated'],
  ['--health-check-url <path>', 'path that tells whether an instance is healthy'],
  ['--concurrency-level <count>', 'requests that an instance gets at a time; raise it for a web application'],
  ['--min-instances <count>', 'fewest instances of a running service'],
  ['--max-instances <count>', 'most instances of the service'],
  ['--always-on <boolean>', 'true: start without a request, and keep running'],
  ['--hosts <names>', 'further host names of the service, separated by commas'],
  ['--data-directory <boolean>', 'true: give instances a directory that outlives them'],
]
