/** `npm run layers`: who imports whom, checked against .dependency-cruiser.cjs. Fails when (almost) nothing was read. */
import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'

const { APPLICATION_PARTS, JOINING_FILES }: Record<'APPLICATION_PARTS' | 'JOINING_FILES', readonly string[]> =
  createRequire(import.meta.url)('./lib/halves.cjs')

/** A cruise that silently reads nothing passes every rule; the project has more modules than this. */
const MODULES_MIN = 10

const result = spawnSync(
  'node_modules/.bin/depcruise',
  ['--config', '.dependency-cruiser.cjs', '--output-type', 'json', 'packages'],
  { encoding: 'utf8', maxBuffer: 256 * 1024 * 1024 },
)
if (result.error || !result.stdout) {
  console.error(result.stderr || result.error?.message)
  process.exit(1)
}
const { summary, modules } = JSON.parse(result.stdout) as {
  summary: {
    totalCruised: number
    violations: { rule: { name: string; severity: string }; from: string; to: string }[]
  }
  modules: { source: string; dependencies: { resolved: string }[] }[]
}
for (const { rule, from, to } of summary.violations) console.error(`${rule.severity} ${rule.name}: ${from} → ${to}`)
console.log(`${summary.totalCruised} modules, ${summary.violations.length} violations of the layer table`)
if (summary.totalCruised < MODULES_MIN) {
  console.error(
    `only ${summary.totalCruised} modules were read, at least ${MODULES_MIN} exist: the check checks nothing`,
  )
  process.exit(1)
}

const applicationPart = new RegExp(`^packages/(${APPLICATION_PARTS.join('|')})`)
const joining = JOINING_FILES.map(path => `packages/${path}`)
const needless = joining.filter(
  path =>
    !modules.find(({ source }) => source === path)?.dependencies.some(({ resolved }) => applicationPart.test(resolved)),
)
for (const path of needless) console.error(`${path} imports no application part. Remove it from JOINING_FILES.`)

const lines = { core: 0, applications: 0, joining: 0 }
for (const { source } of modules.filter(one =>
  /^packages\/(?!testkit\/)[^/]+\/src\/(?!generated\/)/.test(one.source),
)) {
  const half = applicationPart.test(source) ? 'applications' : joining.includes(source) ? 'joining' : 'core'
  lines[half] += readFileSync(source, 'utf8').split('\n').length - 1
}
console.log(
  `Lines of source: ${lines.core} in the core, ${lines.applications} for applications, ${lines.joining} in the ${joining.length} files that join them`,
)
process.exit(summary.violations.length + needless.length === 0 ? 0 : 1)
