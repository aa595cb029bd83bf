import type { Command } from 'commander'

/** Examples by command. Each is a command line without `waiter`, and what it does. A test parses every example. */
const EXAMPLES: Readonly<Record<string, readonly (readonly [line: string, effect: string])[]>> = {
  deploy: [
    ['deploy', 'deploy this folder under its own name'],
    ['deploy ./web --name shop', 'deploy the folder web as the token shop'],
    ['deploy --image nginx --port 80', 'deploy an image as the token nginx'],
    ['deploy --tag next', 'try this folder at an address of its own; then: waiter promote'],
    ['deploy --init', 'write the detected settings to a file that you can edit'],
  ],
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
  run: [
    ['run shop -- python manage.py shell', 'open a Django shell'],
    ['run -- bash', 'look around, with the token of this folder'],
    ["run shop -- 'pg_dump $DATABASE_URL' >dump", 'one quoted word is a line for the shell'],
  ],
  secrets: [
    ['secrets set shop API_KEY', 'ask for the value, without showing it'],
    ['secrets set shop TLS_KEY < key.pem', 'take the value from a file'],
    ['secrets import shop .env', 'set all variables of a file at once'],
    ['secrets import shop .env --create', 'do so before the first deployment'],
    ['secrets unset shop API_KEY', 'remove a secret'],
  ],
  registry: [
    ['registry login ghcr.io alice', 'ask for the password, without showing it'],
    ['registry login docker.io alice < token.txt', 'take the password from a file'],
    ['registry logout ghcr.io', 'remove the login'],
  ],
  data: [
    ['data list', 'show the host and path of each directory'],
    ['data keep shop HOME uploads', 'keep the files that shop writes there'],
    ['data recover shop', 'list the files that earlier instances of shop have left'],
    ['data remove shop', 'delete the data of the deleted token shop'],
    ['data take-over shop:91f3c04be6d8', 'give shop the data of an earlier shop'],
    ['data assign shop --node b-1', 'use the copy that you have made on the host of b-1'],
  ],
  history: [['history shop', 'find the version to give to waiter rollback --to']],
  explain: [['explain shop', 'find out why it does not start, or why it has this many instances']],
  restart: [['restart shop --wait', 'replace all instances while they serve']],
  retry: [['retry shop --wait', 'try again after you have repaired the database that it needs']],
  maintenance: [
    ["maintenance start shop 'Back at noon'", 'answer all requests with this message'],
    ['maintenance stop shop', 'serve again'],
  ],
  tag: [
    ['tag set shop v1', 'keep the latest version at the address shop---v1'],
    ['tag set shop v1 3f9c2ab410', 'move the tag to a version of waiter history shop'],
    ['tag open shop next', 'let others call the trial of waiter deploy --tag next'],
    ['tag expire shop v1 30d', 'remove the tag when nobody has called it for 30 days'],
  ],
  promote: [['promote shop next', 'deploy the trial of waiter deploy --tag next']],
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
  tasks: [
    ['tasks list', "show yours, or as an administrator everybody's"],
    ['tasks stop build-3f9c2a7e51d0', 'stop one'],
  ],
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
    const lines = EXAMPLES[command.name()]?.flatMap(([line, effect]) => [`  # ${effect}`, `  waiter ${line}`])
    if (lines !== undefined) command.addHelpText('after', ['', 'Examples:', ...lines].join('\n'))
  }
}
