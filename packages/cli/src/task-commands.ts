import { lazy, type WaiterCommand } from './add-command.ts'

const load = () => import('./commands/tasks.ts')

/** Adds `waiter tasks`. */
export function addTaskCommands(program: WaiterCommand): void {
  const tasks = program.add('tasks', 'list and stop running builds, commands and release steps')
  tasks
    .add('list', 'list those that run or wait')
    .runs(lazy(async () => (await load()).listTasks))
    .alias('ls')
    .withFormats()
  tasks
    .add('output <id>', 'print the output of a detached command, wait for its end, and exit with its code')
    .runs(lazy(async () => (await import('./run/run-task.ts')).showOutput))
  tasks.add('stop <id>', 'stop one; it counts as failed').runs(lazy(async () => (await load()).stopTask))
}
