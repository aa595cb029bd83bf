/** `npm run bench -- applications`: whether other people's applications work at the first try, and keep their data. */
import { readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { parseList } from './list.ts'
import { findCheckout, useStage } from './stage.ts'
import { type Result, runTrial, summarize } from './trial.ts'

const { values } = parseArgs({
  options: {
    list: { type: 'string' },
    checkouts: { type: 'string' },
    only: { type: 'string' },
    wheels: { type: 'string' },
    'idle-secs': { type: 'string', default: '600' },
    heed: { type: 'boolean', default: false },
    verbose: { type: 'boolean', default: false },
  },
})
if (values.list === undefined || values.checkouts === undefined) refuse('Give --list FILE and --checkouts FOLDER.')
const idleMs = Number(values['idle-secs']) * 1000
if (!(idleMs >= 0)) refuse('--idle-secs needs a number of seconds.')
const checkouts = resolve(values.checkouts)
const list = parseList(readFileSync(values.list, 'utf8'))
const applications = (values.only?.split(',') ?? list.map(({ name }) => name)).map(
  wanted => list.find(({ name }) => name === wanted) ?? refuse(`The list has no ${wanted}.`),
)
const missing = applications.filter(({ repository }) => findCheckout(checkouts, repository) === undefined)
if (missing.length > 0) refuse(`${checkouts} has no checkout of ${missing.map(each => each.repository).join(', ')}.`)

const wheels = values.wheels === undefined ? undefined : resolve(values.wheels)
const log = (text: string): void => void (values.verbose && console.error(text))
const results: Result[] = []
for (const application of applications) {
  const result = await useStage(application, { checkouts, wheels, idleMs, log }, stage =>
    runTrial(application, stage, { isHeeding: values.heed }),
  )
  results.push(result)
  console.error([`${result.name}: works: ${result.works}; data: ${result.data}`, ...result.problems].join('\n'))
}
console.table(results, ['name', 'kind', 'works', 'data', 'isWarned'])
const summary = summarize(results)
console.log(JSON.stringify({ results, ...summary }))
process.exitCode = summary.isMet ? 0 : 1

function refuse(message: string): never {
  console.error(message)
  process.exit(2)
}
