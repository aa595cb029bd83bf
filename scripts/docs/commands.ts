/** The tables of cli.md. They have the groups and the descriptions of `waiter --help`. */
import { GROUPS } from '../../packages/cli/src/help/groups.ts'
import type { Io } from '../../packages/cli/src/io.ts'
import { createProgram } from '../../packages/cli/src/program.ts'
import { withGeneratedPart } from './generated-part.ts'
import { renderTable } from './markdown-table.ts'
import { linkToPage, requireKnown } from './page-links.ts'

type Command = ReturnType<typeof createProgram>

/** The pages that say more about commands. A subcommand without an entry has the page of its parent. */
const PAGES = {
  '../guides/data.md': ['data'],
  '../guides/knative.md': ['import'],
  '../guides/run.md': ['run'],
  '../guides/secrets.md': ['secrets'],
  '../operations/backups.md': ['cluster snapshot', 'cluster restore', 'data back-up'],
  '../operations/clusters.md': ['cluster'],
  '../operations/disk-space.md': ['disk'],
  '../operations/logs.md': ['logs'],
  '../operations/monitoring.md': ['cluster logs'],
  '../operations/running.md#reload': ['supervise', 'reload'],
  '#completion': ['completion'],
  '#files-for-apply': ['apply', 'export'],
  '#log-in': ['login', 'logout'],
  '#services': ['ping', 'kill', 'instance', 'ssh', 'maintenance', 'ready'],
  '#several-clusters-with-the-same-tokens': ['token-syncer'],
  '#tags': ['tag'],
  '#tokens': ['tokens', 'show', 'create', 'update', 'delete', 'init'],
  'cli-compatibility.md#compare-two-servers': ['compare'],
  'deploy.md': ['deploy'],
  'deploy.md#promotion': ['promote'],
  'images.md#private-registries': ['registry'],
  'platforms.md#outages': ['cluster platforms'],
  'redis.md#lost-tokens': ['cluster recover'],
  'set-aside.md': ['data recover'],
  'setup.md': ['setup'],
  'simulator.md': ['simulate'],
  'single-instance.md': ['unlock'],
  'status.md': ['status', 'explain'],
  'tasks.md': ['tasks'],
  'up.md': ['up'],
  'versions.md#go-back-try-again-restart': ['history', 'rollback', 'retry', 'restart'],
}

/** Puts today's tables in the place of those in `page`. */
export function withCommands(page: string): string {
  const { commands } = createProgram({} as Io, () => undefined)
  requireKnown(PAGES, commands.flatMap(listLeaves).flatMap(listNames), 'scripts/docs/commands.ts')
  const tables = GROUPS.map(([heading, names]) => {
    const members = names.flatMap(name => commands.filter(command => command.name() === name))
    const table = renderTable(['command', 'purpose'], members.flatMap(listLeaves).map(renderRow))
    return `### ${heading.replace(/( \(.*\))?:$/, '')}\n\n${table}`
  })
  return withGeneratedPart(page, 'packages/cli/src/program.ts', tables.join('\n'))
}

function renderRow(command: Command): readonly string[] {
  const names = listNames(command)
  // `[options] [token] <name...>` becomes `[TOKEN] NAME…`. A remark in parentheses goes.
  const operands = command
    .usage()
    .replaceAll(/\[options\] *|\(.*\)|[<>]/g, '')
    .replaceAll('...', '…')
  const line = `waiter ${names[0]} ${operands.toUpperCase()}`.trim()
  const usage = linkToPage(`\`${line}\``, names, PAGES)
  return [[usage, ...command.aliases().map(alias => `\`${alias}\``)].join(', '), command.description()]
}

function listLeaves(command: Command): readonly Command[] {
  return command.commands.length === 0 ? [command] : command.commands.flatMap(listLeaves)
}

/** Returns the whole name of a command, and then that of its parent: `data keep` and `data`. */
function listNames(command: Command): readonly string[] {
  const { parent } = command
  return parent?.parent ? [`${parent.name()} ${command.name()}`, parent.name()] : [command.name()]
}
