import { printable } from '@waiter/base'
import { askAll, type CommandContext, type FormatOptions, formatOf, onlyCluster, printAnswers } from '../context.ts'
import { EXIT } from '../errors.ts'
import { renderTable } from '../output/table.ts'
import { ask } from '../status/status-api.ts'
import { renderTime } from '../status/text.ts'

const HEADINGS = ['Cluster', 'Id', 'Kind', 'State', 'Token', 'User', 'Since', 'Host']

/** `waiter tasks list` */
export async function listTasks(context: CommandContext, options: FormatOptions): Promise<number> {
  const format = formatOf(options)
  const { io } = context
  const { answers, hasFailed } = await askAll(context, api => ask(api, 'GET /tasks', {}))
  const rows = answers.flatMap(({ api, value }) =>
    value.tasks.map(one => {
      const since = renderTime(one.since, Date.now())
      const user = one['started-by'] ?? one['run-as-user']
      return [api.cluster.name, one.id, one.kind, one.state, one.token, user, since, one.host]
    }),
  )
  if (format !== 'text') await printAnswers(io, answers, format)
  else if (rows.length > 0) io.out(renderTable(HEADINGS, rows))
  else if (!hasFailed) io.err('No build or task is running.')
  for (const host of answers.flatMap(({ value }) => value['silent-hosts']))
    io.err(printable(`The builds of the host ${host} are missing, because it does not answer.`))
  return hasFailed ? EXIT.failed : EXIT.ok
}

/** `waiter tasks stop ID` */
export async function stopTask(context: CommandContext, id: string): Promise<number> {
  // The key of an object's command must not get into a URL.
  const { kind, token } = await ask(onlyCluster(context), 'DELETE /tasks', { id: id.replace(/^\w+@/, '') })
  context.io.out(printable(`Stopping the ${kind.replace('-', ' ')} of ${token}.`))
  return EXIT.ok
}
