import { lazy, seconds, type WaiterCommand } from './add-command.ts'

/** Adds the command `waiter ssh`. */
export function addInstanceCommands(program: WaiterCommand): void {
  addChoice(program.add('ssh <destination> [command...]', 'open a shell in the directory of an instance'))
    .runs(lazy(async () => (await import('./commands/ssh.ts')).ssh))
    .option('-q, --quick', 'accepted for compatibility; it never asks')
    .option('-c, --container-name <name>', 'accepted for compatibility; it has no effect')
    .option('-a, --active', 'include running instances', true)
    .option('--no-active', 'ignore running instances')
    .option('-f, --failed', 'include failed instances (default with -i)')
    .option('--no-failed', 'ignore failed instances')
    .option('-k, --killed', 'include stopped instances (default with -i)')
    .option('--no-killed', 'ignore stopped instances')
    .passThroughOptions()
}

/** Adds the commands `waiter instance expire` and `waiter instance kill`. */
export function addInstanceSignals(instance: WaiterCommand): void {
  for (const [kind, meaning] of [
    ['expire', 'start a new instance, then stop the old one'],
    ['kill', 'stop an instance'],
  ] as const) {
    const command = addChoice(instance.add(`${kind} <destination>`, meaning))
      .runs(async (context, name, options) => {
        const { signalInstance } = await import('./commands/instance.ts')
        return await signalInstance(context, kind, name, options)
      })
      .option('--ask', 'if there are several instances, read the choice from standard input even without a terminal')
      .option(
        '--timeout <seconds>',
        `how long to wait for ${kind === 'kill' ? 'running requests' : 'Waiter'}`,
        seconds(0),
      )
    if (kind === 'kill') command.option('-f, --force', 'stop it at once, even if requests run there')
  }
}

function addChoice(command: WaiterCommand): WaiterCommand {
  return command
    .option('-t, --token', 'the destination is a token (default: a token or the id of a service)')
    .option('-s, --service-id', 'the destination is the id of a service')
    .option('-i, --instance-id', 'the destination is the id of an instance')
}
