import { Option } from 'commander'
import { collect, lazy, seconds, type WaiterCommand, wholeNumber } from './add-command.ts'
import { addParameters, parametersOf, wordsOf } from './parameter-flags.ts'

const TIMEOUT_S = 300
const KILL_S = 10

/** Adds the commands that write tokens from flags and manage them. */
export function addTokenCommands(program: WaiterCommand): void {
  for (const kind of ['create', 'update'] as const) {
    const meaning = kind === 'create' ? 'create a token, or replace it' : 'change the named parameters of a token'
    const command = program
      .add(`${kind} [token] [parameters...]`, meaning)
      .runs(async (context, token, rest, options) => {
        const { writeToken } = await import('./commands/write-token.ts')
        return await writeToken(context, kind, wordsOf(token, rest, options), {
          ...options,
          parameters: parametersOf(options),
        })
      })
    addParameters(command)
    if (kind === 'update')
      command
        .option('--remove-env <name>', 'remove a variable; may be repeated', collect)
        .option('--unset <key>', 'remove a parameter; may be repeated', collect)
    command
      .withWait()
      .withAsMe()
      .option('-a, --admin', 'as an administrator; needs WAITER_ADMIN=true')
      .optionsGroup('Files:')
      .option('--json <file>', 'parameters from JSON; - is standard input')
      .option('--yaml <file>', 'parameters from YAML')
      .option('--input <file>', 'parameters from JSON or YAML')
      .option('--context <file>', 'values for $name in the file; also --context.NAME VALUE')
      .option('--override', 'flags win over the file')
      .option('--no-override', 'the file wins over flags; with --original, a conflict is an error')
      .option('--output <file>', 'write the token to a file instead of sending it; - prints it')
      // With neither flag, a conflict between the file and the flags is an error.
      .setOptionValue('override', undefined)
  }
  const init = program
    .add('init [token] [parameters...]', 'write an example file for waiter apply')
    .runs(async (context, token, rest, options) => {
      const { init } = await import('./commands/init.ts')
      return await init(context, wordsOf(token, rest, options), { ...options, parameters: parametersOf(options) })
    })
  addParameters(init)
    .option('-F, --file <file>', 'file to write', 'token.json')
    .option('-f, --force', 'replace an existing file')
    .addOption(new Option('--json', 'as JSON').conflicts('yaml'))
    .addOption(new Option('--yaml', 'as YAML').conflicts('json'))
  addStart(program.add('start <token>', 'end the maintenance of a token: maintenance stop'))
  addStop(program.add('stop <token> <message>', 'put a token into maintenance: maintenance start'))
  addReady(program)
}

/** `waiter maintenance check|start|stop`. */
export function addMaintenance(maintenance: WaiterCommand): void {
  maintenance
    .add('check <token>', 'exit code 0 if the token is in maintenance, else 1')
    .runs(lazy(async () => (await import('./commands/maintenance.ts')).checkMaintenance))
  addStop(maintenance.add('start <token> <message>', 'answer requests with 503 and the message, and stop the services'))
  addStart(maintenance.add('stop <token>', 'end the maintenance of a token'))
}

function addStop(command: WaiterCommand): void {
  command
    .runs(lazy(async () => (await import('./commands/maintenance.ts')).startMaintenance))
    .option('--force-kill', 'stop all its services (the default)')
    .option('--ask-kill', 'ask for each service if the token has several')
    .option('--all-clusters', 'in every cluster')
    .option('--no-kill', 'let its services run')
    .option('-t, --timeout <seconds>', 'how long to wait for the routers', seconds(), KILL_S)
}

function addStart(command: WaiterCommand): void {
  command
    .runs(lazy(async () => (await import('./commands/maintenance.ts')).stopMaintenance))
    .withAsMe()
    .option('--all-clusters', 'in every cluster')
    .option('--ping', 'start its service', true)
    .option('--no-ping', 'do not start its service')
    .option('-t, --timeout <seconds>', 'how long to wait for the service', seconds(), TIMEOUT_S)
    .option('-n, --no-wait', 'do not wait until it runs')
    .option('--check', 'fail if it is not in maintenance (the default without --original)')
    .option('--no-check', 'also if it is not in maintenance')
}

function addReady(program: WaiterCommand): void {
  const port = new Option('-p, --port <port>', 'TLS port of its host').argParser(wholeNumber(1, 65_535)).default(443)
  program
    .add('ready <token>', 'wait until a service answers with the expected version, and has TLS')
    .runs(lazy(async () => (await import('./commands/ready.ts')).ready))
    .withAsMe()
    .option('--ping-timeout <seconds>', 'how long to wait for an answer', seconds(), TIMEOUT_S)
    .option('--connect-timeout <seconds>', 'how long to wait for TLS', seconds(), TIMEOUT_S)
    .option('--image <image>', 'expected image')
    .option('--version <version>', 'expected version')
    .option('--no-ssl', 'do not check TLS')
    .addOption(port)
  program
    .add('ensure-ssl <token>', 'check whether the host name of a token can be reached by TLS')
    .runs(lazy(async () => (await import('./commands/ensure-ssl.ts')).ensureSsl))
    .option('-t, --timeout <seconds>', 'how long to wait', seconds(), TIMEOUT_S)
    .addOption(port)
}
