import type { Command } from 'commander'
import { type AddCommand, seconds } from './add-command.ts'

/** Adds the command `waiter ssh`. */
export function addInstanceCommands(add: AddCommand): void {
  addChoice(
    add(
      'ssh <destination> [command...]',
      'open a shell in the directory of an instance',
      async (context, name, words, options) => {
        const { ssh } = await import('./commands/ssh.ts')
        return await ssh(context, name, words, options)
      },
    ),
  )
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
export function addInstanceSignals(add: AddCommand, parent: Command): void {
  for (const [kind, meaning] of [
    ['expire', 'start a new instance, then stop the old one'],
    ['kill', 'stop an instance'],
  ] as const) {
    const command = addChoice(
      add(
        `${kind} <destination>`,
        meaning,
        async (context, name, options) => {
          const { signalInstance } = await import('./commands/instance.ts')
          return await signalInstance(context, kind, name, options)
        },
        parent,
      ),
    )
      .option('--ask', 'if there are several instances, read the choice from standard input even without a terminal')
      .option(
        '--timeout <seconds>',
        `how long to wait for ${kind === 'kill' ? 'running requests' : 'Waiter'}`,
        seconds(0),
      )
    if (kind === 'kill') command.option('-f, --force', 'stop it at once, even if requests run there')
  }
}

function addChoice(command: Command): Command {
  return command
    .option('-t, --token', 'the destination is a token (default: a token or the id of a service)')
    .option('-s, --service-id', 'the destination is the id of a service')
    .option('-i, --instance-id', 'the destination is the id of an instance')
}
