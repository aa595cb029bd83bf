import { InvalidArgumentError, Option } from 'commander'
import { collect, lazy, type WaiterCommand, wholeNumber } from './add-command.ts'
import { type Corrections, ROLES, UNIT_SECONDS } from './simulate/guesses.ts'

const SECONDS_MAX = 3_600
const SPREAD_MAX = 2
const MIB_MAX = 100_000_000
const PERCENT_MAX = 100
const SEED_MAX = 1_000_000

export function addSimulate(program: WaiterCommand): void {
  program
    .add('simulate', 'compare the cost and the waiting times of scaling policies')
    .runs(lazy(async () => (await import('./commands/simulate.ts')).simulatePolicies))
    .option(
      '--trace <file>',
      'an access log of nginx, Apache or Waiter, or CSV with start,duration or time,count; - is standard input',
    )
    .addOption(new Option('--recorded <token>', 'the traffic that Waiter has recorded for a token').conflicts('trace'))
    .addOption(new Option('--since <time>', 'with --recorded: 30m, 24h or a time (default: 24h)').conflicts('trace'))
    .option(
      '--policy <name>',
      'adaptive, kpa, waiter, or a variant such as adaptive:price=40; may be repeated (default: all three)',
      collect,
    )
    .option(
      '--start-seconds <seconds>',
      'start time of an instance (default: as recorded, else 2)',
      numberUpTo(SECONDS_MAX),
    )
    .option(
      '--start-spread <sigma>',
      'how much start times vary; 0 makes them equal (default: 0.2)',
      numberUpTo(SPREAD_MAX),
    )
    .option('--slots <count>', 'concurrency-level: requests per instance at a time')
    .option('--price <seconds>', 'instance-seconds that one second of waiting is worth')
    .option('--wear <seconds>', 'instance-seconds that a start costs besides its time')
    .option('--set <name=value>', 'another scaling parameter, such as max-instances=20; may be repeated', collect)
    .option(
      '--duration-seconds <seconds>',
      'mean duration of a request if the trace has none (default: 0.5)',
      numberUpTo(SECONDS_MAX),
    )
    .addOption(
      traceOption(
        '--column <role=name>',
        `the column or field for ${ROLES.join(', ')}, or none; may be repeated`,
      ).argParser(addColumn),
    )
    .addOption(traceOption('--duration-unit <unit>', 'unit of the durations').choices(Object.keys(UNIT_SECONDS)))
    .addOption(traceOption('--time-unit <unit>', 'unit of times that are numbers').choices(Object.keys(UNIT_SECONDS)))
    .addOption(
      traceOption('--within-second <how>', 'how requests arrive if times are whole seconds').choices([
        'random',
        'together',
      ]),
    )
    .addOption(
      traceOption(
        '--bad-lines <percent>',
        'unreadable lines that a log may have (default: 10 %, or 10 lines)',
      ).argParser(numberUpTo(PERCENT_MAX)),
    )
    .option(
      '--standby-mem <mib>',
      'memory budget for standby, shared by all services (default: none)',
      wholeNumber(0, MIB_MAX),
    )
    .option(
      '--mem <mib>',
      'with --standby-mem: memory that an idle instance uses (default: 128)',
      wholeNumber(1, MIB_MAX),
    )
    .option('--seed <number>', 'seed of the random numbers', wholeNumber(0, SEED_MAX), 1)
    .option('--out <file>', 'also write an HTML report with plots')
    .withFormats()
}

/** Creates an option that corrects a guess about a trace file. */
function traceOption(flags: string, description: string): Option {
  return new Option(flags, `with --trace: ${description}`).conflicts('recorded')
}

function addColumn(text: string, before: Corrections['column']): Corrections['column'] {
  const [, role, name] = /^(\w+)=(.+)$/.exec(text) ?? []
  const known = ROLES.find(one => one === role)
  if (known !== undefined && name !== undefined) return { ...before, [known]: name }
  throw new InvalidArgumentError(`It takes ROLE=NAME, such as rate=Value. The roles are ${ROLES.join(', ')}.`)
}

function numberUpTo(max: number): (text: string) => number {
  return text => {
    if (/^\d*\.?\d+$/.test(text) && Number(text) <= max) return Number(text)
    throw new InvalidArgumentError(`It takes a number from 0 to ${max}.`)
  }
}
