import type { Command } from 'commander'
import t from 'tap'
import { splitLine } from '../src/completion/split-line.ts'
import type { Io } from '../src/io.ts'
import { createProgram } from '../src/program.ts'
import { createCommandLine } from './support/command-line.ts'

const cli = createCommandLine('')
t.teardown(() => cli.remove())

const silent = { out: () => undefined, err: () => undefined, environment: {}, homeDirectory: '/' } as unknown as Io
const createTree = (): Command => createProgram(silent, () => undefined)
const commandsOf = (command: Command): Command[] => [command, ...command.commands.flatMap(commandsOf)]
const pathOf = ({ parent }: Command, name: string): string[] => (parent ? [...pathOf(parent, parent.name()), name] : [])

function helpOf(command: Command): string {
  let text = ''
  command.configureOutput({ writeOut: piece => (text += piece) }).outputHelp()
  return text
}

t.test('the help begins with the commands of a new user, and ends with those of the original', async t => {
  const { stdout } = await cli.runHere(['--help'])
  const names = stdout.match(/(?<=^ {2})[a-z][a-z-]*/gm) ?? []
  t.strictSame(names.slice(0, 5), ['up', 'deploy', 'status', 'logs', 'rollback'])
  t.strictSame(names.slice(-4), ['ready', 'ensure-ssl', 'compare', 'token-syncer'])
  t.strictSame(names.toSorted(), [...createTree().commands.map(one => one.name()), 'help'].sort())
  t.notMatch(stdout, /Other commands/, 'help/groups.ts lists every command')
})

t.test('every help fits 100 columns, also on a wider terminal', async t => {
  const wide = (await cli.runHere(['--help'], { columns: 200 })).stdout
  const lines = [wide, ...commandsOf(createTree()).map(helpOf)].flatMap(text => text.split('\n'))
  t.strictSame(
    lines.filter(line => line.length > 100),
    [],
  )
})

t.test('common commands have examples', async t => {
  for (const name of ['deploy', 'status', 'logs', 'rollback', 'apply', 'create', 'update', 'show', 'open', 'login'])
    t.match((await cli.runHere([name, '--help'])).stdout, new RegExp(`^Examples:\\n.*\\n  waiter ${name}`, 'm'), name)
})

t.test('every example is a valid command line', async t => {
  for (const line of commandsOf(createTree()).flatMap(one => helpOf(one).match(/(?<=^ {2})waiter .*/gm) ?? [])) {
    const program = createTree()
    let called: readonly string[] = []
    for (const command of commandsOf(program).filter(one => one.commands.length === 0))
      command.action(() => {
        called = pathOf(command, command.name())
      })
    program.parse(splitLine(line.replace(/ [|<>] .*/, ''), silent), { from: 'user' })
    t.ok(called.length > 0 && line.startsWith(`waiter ${called.join(' ')}`), line)
  }
})
