/** `npm run bench -- applications`: whether other people's applications work through deployments, tags and trials. */
import { existsSync, readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { BIN } from '../../packages/cli/test/support/command-line.ts'
import type { Application } from './list.ts'
import { Audience } from './production/audience.ts'
import { parseEntries } from './production/entry.ts'
import { runEntries } from './production/run-entries.ts'
import { verifyEntry } from './production/stages.ts'
import { summarizeVerdicts } from './production/verdict.ts'
import { findCheckout, pipEnvironment, stageStory } from './stage.ts'
import { hasPassed, parseStories, type Result } from './story.ts'

const USAGE = 'Give --list FILE and --checkouts FOLDER.'
const PRODUCTION_OPTIONS = {
  waiter: { type: 'string' },
  heed: { type: 'boolean' },
  'limit-secs': { type: 'string' },
  logs: { type: 'string' },
  reach: { type: 'string', multiple: true },
  against: { type: 'string' },
  value: { type: 'string', multiple: true },
} as const

const { values } = parseArgs({
  options: {
    list: { type: 'string' },
    checkouts: { type: 'string' },
    only: { type: 'string' },
    wheels: { type: 'string' },
    'idle-secs': { type: 'string', default: '600' },
    jobs: { type: 'string' },
    verbose: { type: 'boolean', default: false },
    production: { type: 'boolean', default: false },
    ...PRODUCTION_OPTIONS,
  },
})
const stray = Object.keys(PRODUCTION_OPTIONS).find(option => option in values)
if (stray !== undefined && !values.production) refuse(`--${stray} needs --production.`)
const listText = readFileSync(values.list ?? refuse(USAGE), 'utf8')
const wheels = values.wheels === undefined ? undefined : resolve(values.wheels)

if (values.against !== undefined) await verify(values.against)
else if (values.production) await runProduction()
else await runStories()

async function runStories(): Promise<void> {
  if (process.getuid?.() === 0) refuse('Run this benchmark as a user other than root.')
  const idleMs = Number(values['idle-secs']) * 1000
  if (!(idleMs >= 0)) refuse('--idle-secs needs a number of seconds.')
  const entries = choose(parseStories(listText))
  const checkouts = requireCheckouts(entries)
  const results: Result[] = []
  const waiting = entries.entries()
  const work = async (): Promise<void> => {
    for (const [index, entry] of waiting) {
      const log = (text: string): void =>
        void (values.verbose && console.error(text.replaceAll(/^/gm, `${entry.name}: `)))
      const result = await stageStory(entry, { checkouts, wheels, idleMs, log })
      results[index] = result
      console.error([`${entry.name} has ${hasPassed(result) ? 'passed' : 'failed'}.`, ...result.problems].join('\n'))
    }
  }
  await Promise.all(Array.from({ length: readCount('jobs', 1) }, work))
  const passed = results.filter(hasPassed).length
  const summary = { tried: results.length, passed, isMet: passed === results.length }
  report(results, ['state', 'serves', 'data', 'tag', 'trial'], summary)
}

async function runProduction(): Promise<void> {
  const entries = choose(parseEntries(listText))
  const program = values.waiter === undefined ? BIN : resolve(values.waiter, 'packages/cli/bin/waiter.mjs')
  if (!existsSync(program)) refuse(`--waiter needs a checkout of Waiter, but there is no ${program}.`)
  const { reach = [] } = values
  if (!reach.every(url => /^https?:/.test(url) && URL.canParse(url))) refuse('--reach needs an HTTP or HTTPS URL.')
  const verdicts = await runEntries(entries, {
    program,
    checkouts: requireCheckouts(entries),
    environment: { ...process.env, ...pipEnvironment(wheels) },
    reach,
    jobs: readCount('jobs', 2),
    limitMs: readCount('limit-secs', 600) * 1000,
    logs: values.logs,
    isHeeding: values.heed === true,
    isVerbose: values.verbose,
  })
  report(verdicts, ['works', 'data', 'exposed', 'isFalseSuccess', 'instances', 'secs'], summarizeVerdicts(verdicts))
}

async function verify(url: string): Promise<void> {
  const [entry, ...others] = choose(parseEntries(listText))
  if (entry === undefined || others.length > 0) refuse('--against checks one entry. Choose it with --only NAME.')
  if (!/^https?:\/\/(127\.0\.0\.1|localhost)(:\d+)?\/?$/.test(url))
    refuse('--against needs a loopback address without a path, such as http://127.0.0.1:8000.')
  const given = (values.value ?? []).map((pair): [string, string] => {
    const [, name, text] = /^([a-z]+)=(.*)$/s.exec(pair) ?? refuse('--value needs NAME=TEXT.')
    return [name!, text!]
  })
  await using audience = new Audience(entry, new URL(url), { values: given })
  const problem = await verifyEntry(entry, audience)
  console.log(`${entry.name}: ${problem ?? 'All steps pass.'}`)
  process.exitCode = problem === undefined ? 0 : 1
}

function choose<T extends Application<unknown>>(list: readonly T[]): readonly T[] {
  const find = (wanted: string) => list.find(({ name }) => name === wanted) ?? refuse(`The list has no ${wanted}.`)
  return values.only?.split(',').map(find) ?? list
}

function requireCheckouts(applications: readonly Application<unknown>[]): string {
  const checkouts = resolve(values.checkouts ?? refuse(USAGE))
  const missing = applications.filter(({ repository }) => findCheckout(checkouts, repository) === undefined)
  if (missing.length > 0) refuse(`${checkouts} has no checkout of ${missing.map(each => each.repository).join(', ')}.`)
  return checkouts
}

function readCount(option: 'jobs' | 'limit-secs', fallback: number): number {
  const count = Number(values[option] ?? fallback)
  return Number.isInteger(count) && count > 0 ? count : refuse(`--${option} needs a whole number above 0.`)
}

function report(results: readonly object[], columns: readonly string[], summary: { isMet: boolean }): void {
  console.table(results, ['name', 'kind', ...columns])
  console.log(JSON.stringify({ results, ...summary }))
  process.exitCode = summary.isMet ? 0 : 1
}

function refuse(message: string): never {
  console.error(message)
  process.exit(2)
}
