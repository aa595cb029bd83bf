import { existsSync, globSync, readFileSync } from 'node:fs'
import t from 'tap'
import { parse } from 'yaml'
import { missing, runProgram } from '../support/programs.ts'

interface Job {
  readonly permissions?: unknown
  readonly steps?: readonly { readonly uses?: string; readonly run?: string; readonly with?: Record<string, unknown> }[]
}

const FILES = globSync('.github/workflows/*.yml').sort()
const workflows = FILES.map(file => parse(readFileSync(file, 'utf8')))
const jobs = workflows.flatMap(workflow => Object.entries<Job>(workflow.jobs))
const steps = jobs.flatMap(([, job]) => job.steps ?? [])

t.test('actionlint accepts the workflows', { skip: missing('actionlint') }, async t => {
  t.equal(FILES.length, 3)
  t.strictSame(await runProgram('actionlint', FILES), { code: 0, stdout: '', stderr: '' })
})

t.test('only the job that drafts a release may write, and it has no checkout', async t => {
  for (const { name, permissions } of workflows) t.strictSame(permissions, { contents: 'read' }, name)
  const isCheckout = ({ uses = '' }): boolean => uses.startsWith('actions/checkout@')
  t.strictSame(
    jobs.flatMap(([name, { permissions, steps }]) =>
      permissions ? [[name, permissions, steps?.some(isCheckout)]] : [],
    ),
    [['draft', { contents: 'write' }, false]],
  )
  t.strictSame(new Set(steps.filter(isCheckout).map(step => step.with?.['persist-credentials'])), new Set([false]))
})

t.test('the workflows run files that exist, and use the Kubernetes of the gate', async t => {
  const commands = steps.map(({ run = '' }) => run).join('\n')
  const files = commands.match(/(?:\.ci|test|scripts)\/[\w./-]+/g) ?? []
  t.ok(files.includes('.ci/run'))
  t.strictSame(
    files.filter(file => !existsSync(file)),
    [],
  )
  const [programs = 'none'] = /-c conda-forge .*/.exec(commands) ?? []
  t.match(readFileSync('.ci/run', 'utf8'), programs)
})
