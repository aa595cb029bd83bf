import { askAll, type CommandContext, type FormatOptions, formatOf, printAnswers } from '../context.ts'
import { EXIT } from '../errors.ts'
import { type Json, listOf, textOf } from '../http/waiter-api.ts'
import { renderTable } from '../output/table.ts'

const HEADINGS = ['Cluster', 'Platform', 'Kind', 'State', 'Since', 'Reason']

/**
 * `waiter cluster platforms`: lists the platforms that run instances, and whether the leader can reach each of them.
 */
export async function showPlatforms(context: CommandContext, options: FormatOptions): Promise<number> {
  const format = formatOf(options)
  const { answers, hasFailed } = await askAll(context, api => api.readPlatforms())
  if (format === 'text') {
    const rows = answers.flatMap(({ api, value }) =>
      listOf(value, 'platforms').map(one => toRow(api.cluster.name, one)),
    )
    context.io.out(renderTable(HEADINGS, rows, { columns: context.io.columns, spare: ['Cluster', 'Kind', 'Since'] }))
  } else await printAnswers(context.io, answers, format)
  const areUp = answers.every(({ value }) => listOf(value, 'platforms').every(isReachable))
  return areUp && !hasFailed ? EXIT.ok : EXIT.failed
}

function isReachable(platform: Json): boolean {
  return platform['reachable?'] === true
}

function toRow(cluster: string, platform: Json): readonly string[] {
  const text = (key: string): string => textOf(platform, key)
  const state = isReachable(platform) ? 'up' : 'unreachable'
  return [cluster, text('name'), text('kind'), state, text('unreachable-since'), text('reason')]
}
