import { lazy, type WaiterCommand } from './add-command.ts'
import { withExamples } from './help/format-help.ts'

const load = () => import('./commands/tasks.ts')

/** Adds `waiter tasks`. */
export function addTaskCommands(program: WaiterCommand): void {
  const tasks = program.add('tasks', 'list and stop running builds, commands and release steps')
  withExamples(
    tasks,
    ['tasks list', "show yours, or as an administrator everybody's"],
    ['tasks stop build-3f9c2a7e51d0', 'stop one'],
  )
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
