import type { Command } from 'commander'
import { withExamples } from './format-help.ts'

/** Examples by command. A command may also bring its own, with `withExamples`. A test parses every example. */
const EXAMPLES: Readonly<Record<string, readonly (readonly [line: string, effect: string])[]>> = {
  status: [
    ['status', 'list your services, those that need attention first'],
    ['status shop --watch', 'watch one service scale'],
  ],
  logs: [
    ['logs shop -f', 'follow all instances'],
    ['logs shop---v1', 'show only the version that has the tag v1'],
    ['logs shop --since 1h | grep -i error', 'search the last hour, also in instances that have failed'],
  ],
  rollback: [
    ['rollback shop --wait', 'go back to the last good version, and wait until it serves'],
    ['rollback shop --to 3', 'go back to version 3 of waiter history shop'],
  ],
  open: [
    ['open', 'open the service that waiter deploy made from this folder'],
    ['open shop /admin', 'open a page of the service'],
    ['open shop --print', 'print its URL for a script'],
  ],
  history: [['history shop', 'find the version to give to waiter rollback --to']],
  explain: [['explain shop', 'find out why it does not start, or why it has this many instances']],
  restart: [['restart shop --wait', 'replace all instances while they serve']],
  retry: [['retry shop --wait', 'try again after you have repaired the database that it needs']],
  maintenance: [
    ["maintenance start shop 'Back at noon'", 'answer all requests with this message'],
    ['maintenance stop shop', 'serve again'],
  ],
  tokens: [['tokens --all', 'list the tokens of all users']],
  show: [
    ['show shop', 'show the token and its services'],
    ['show shop --reveal', 'show the values of env on a terminal, too'],
  ],
  export: [['export shop > shop.yaml', 'save a token, to edit it for waiter apply -f shop.yaml']],
  apply: [
    ['apply -f shop.yaml --dry-run', 'print what would change'],
    ['apply -f shop.yaml --wait', 'write the token, and wait until its version serves'],
  ],
  create: [
    [
      "create hello --cmd 'python3 -m http.server $PORT' --cpus 0.5 --mem 1Gi --version 1",
      'run a program that is installed on the hosts',
    ],
  ],
  update: [
    ['update shop --mem 1Gi --env LOG_LEVEL=debug --wait', 'change the memory and one variable'],
    ['update shop --min-instances 1 --max-instances 10', 'set the limits of scaling'],
  ],
  delete: [['delete shop --in-use', 'delete a token although its service runs']],
  ping: [['ping shop', 'start it before the first request comes']],
  kill: [['kill shop', 'stop all its instances']],
  ssh: [['ssh shop ls -l', 'run one command instead of a shell']],
  login: [
    ['login https://waiter.example.com', 'ask for the key, and use this Waiter from now on'],
    ['login https://waiter.example.com < key.txt', 'read the key from a file'],
  ],
  completion: [
    ['completion bash > ~/.local/share/bash-completion/completions/waiter', 'bash, with the package bash-completion'],
    ['completion zsh > ~/.zfunc/_waiter', 'zsh, with ~/.zfunc in $fpath'],
    ['completion fish > ~/.config/fish/completions/waiter.fish', 'fish'],
  ],
}

/** Appends the examples to the help of their commands. */
export function addExamples(program: Command): void {
  for (const command of program.commands) {
    const examples = EXAMPLES[command.name()]
    if (examples !== undefined) withExamples(command, ...examples)
  }
}
