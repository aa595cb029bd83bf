import type { Command } from 'commander'
import t from 'tap'
import { splitLine } from '../src/completion/split-line.ts'
import { FOREIGN_COMMANDS } from '../src/help/foreign-commands.ts'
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

t.test('a command accepts --url after its name, unless it works on this machine alone', async t => {
  const lacking = commandsOf(createTree()).filter(one => !one.options.some(({ long }) => long === '--url'))
  t.strictSame(
    lacking.map(one => pathOf(one, one.name()).join(' ')),
    ['cluster join', 'cluster logs', 'up', 'supervise', 'reload', 'setup', 'completion', 'version'],
  )
})

t.test('common commands have examples', async t => {
  for (const name of ['deploy', 'status', 'logs', 'rollback', 'apply', 'create', 'update', 'show', 'open', 'login'])
    t.match((await cli.runHere([name, '--help'])).stdout, new RegExp(`^Examples:\\n.*\\n  waiter ${name}`, 'm'), name)
})

t.test('the help of update opens with the main keys, also those that Commander does not parse', async t => {
  const { stdout } = await cli.runHere(['update', '--help'])
  t.match(stdout.split('\n\n')[2], /^The parameters that most services need:\n {2}-C, --cmd .*--max-instances/s)
})

t.test("another platform's command fails with a pointer to ours", async t => {
  for (const [line, pointer] of [
    ['scale shop --replicas 3', /^waiter: unknown command 'scale'\n.*\n {2}waiter update TOKEN --min-instances/],
    ['config:set A=b', /waiter update TOKEN --env/],
    ['ps:scale web=2', /--max-instances/],
    ['domains', /waiter deploy --host/],
    ['destroy shop', /waiter delete TOKEN --in-use\n\(waiter --help/],
    ['cluster destroy', /^waiter: unknown command 'destroy'\n\(/],
  ] as const) {
    const { code, stdout, stderr } = await cli.runHere(line.split(' '))
    t.strictSame([code, stdout], [2, ''], line)
    t.match(stderr, pointer, line)
  }
  const ours = createTree().commands.flatMap(one => [one.name(), ...one.aliases()])
  t.strictSame(
    ours.filter(name => FOREIGN_COMMANDS.has(name)),
    [],
    'no pointer hides the errors of a real command',
  )
})

t.test('every example and every pointer is a valid command line', async t => {
  const examples = commandsOf(createTree()).flatMap(one => helpOf(one).match(/(?<=^ {2})waiter .*/gm) ?? [])
  const pointers = [...FOREIGN_COMMANDS.values()].flatMap(([, ...lines]) => lines.map(line => `waiter ${line}`))
  for (const line of [...examples, ...new Set(pointers)]) {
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
