import type { Command } from 'commander'
import { type AddCommand, withFormats } from './add-command.ts'
import { withExamples } from './help/format-help.ts'

const load = () => import('./commands/tasks.ts')

/** Adds `waiter tasks`. @returns its subcommands */
export function addTaskCommands(program: Command, add: AddCommand): readonly Command[] {
  const tasks = withExamples(
    program.command('tasks').description('list and stop running builds, commands and release steps'),
    ['tasks list', "show yours, or as an administrator everybody's"],
    ['tasks stop build-3f9c2a7e51d0', 'stop one'],
  )
  withFormats(
    add(
      'list',
      'list those that run or wait',
      async (context, options) => (await load()).listTasks(context, options),
      tasks,
    ).alias('ls'),
  )
  add(
    'output <id>',
    'print the output of a detached command, wait for its end, and exit with its code',
    async (context, id) => (await import('./run/run-task.ts')).showOutput(context, id),
    tasks,
  )
  add('stop <id>', 'stop one; it counts as failed', async (context, id) => (await load()).stopTask(context, id), tasks)
  return tasks.commands
}
