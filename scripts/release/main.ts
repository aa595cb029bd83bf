// `npm run release`; docs/internals/releasing.md describes it.
import { execFileSync } from 'node:child_process'
import { chmodSync, existsSync, mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { startGuard } from '@waiter/testkit'
import { findObstacle as findClusterObstacle } from '../../test/cluster/requirements.ts'
import { findObstacle as findEngineObstacle } from '../../test/containers/rig/isolated.ts'
import { findMissing } from '../../test/support/namespaces/keeper.ts'
import { buildChart, buildImage, buildPackages, type Workplace, writeChecksums } from './build.ts'
import { listPublishingCommands, type Plan, planRelease } from './plan.ts'
import { parseSettings, SETTING_NAMES, SETTINGS_FILE } from './settings.ts'
import { compareHeadlineFigures, runLongSuites } from './trials/long-suites.ts'
import { tryChart, tryChecksums, tryImage, tryPackages } from './trials/trials.ts'

const USAGE = `Usage: npm run release -- FOLDER [--tag vVERSION] [--SETTING VALUE]...
Builds and tries the release of the current commit, and puts it into a new folder. It publishes nothing.
The settings are in ${SETTINGS_FILE}: ${SETTING_NAMES.join(', ')}`

const STEPS: Readonly<Record<string, (workplace: Workplace) => Promise<void>>> = {
  'build the package and its bill of materials': buildPackages,
  'build the chart': buildChart,
  'build the image': buildImage,
  'write the checksums': writeChecksums,
  'install the package, and deploy the example': tryPackages,
  'run the image on Docker, and deploy the example': tryImage,
  'install the chart on Kubernetes, and wake a service': tryChart,
  'compare the simulated headline figures with their baselines': compareHeadlineFigures,
  'run the tests that are too long for CI': runLongSuites,
  'check the checksums': tryChecksums,
}

try {
  const names = ['tag', ...SETTING_NAMES]
  const options = Object.fromEntries(names.map(name => [name, { type: 'string' } as const]))
  if (process.argv.includes('--help')) console.log(USAGE)
  else {
    const { values, positionals } = parseArgs({ options, allowPositionals: true })
    const [folder, ...others] = positionals
    if (folder === undefined || others.length > 0) throw new Error(`name one folder.\n${USAGE}`)
    await release(readPlan(values), resolve(folder))
  }
} catch (error) {
  console.error(`npm run release: ${(error as Error).message}`)
  process.exitCode = 1
}

function readPlan(options: Readonly<Record<string, string | undefined>>): Plan {
  const commit = git('rev-parse', 'HEAD')
  const { version } = JSON.parse(git('show', `${commit}:package.json`))
  const { tag = `v${version}` } = options
  if (tag !== `v${version}`) throw new Error(`the tag is ${tag}, but this commit has the version ${version}.`)
  const settings = parseSettings(git('show', `${commit}:${SETTINGS_FILE}`), options)
  return planRelease(version, commit, settings, process.arch === 'x64' ? 'amd64' : process.arch)
}

async function release(plan: Plan, target: string): Promise<void> {
  if (existsSync(target)) throw new Error(`${target} exists. Name a new folder.`)
  if (git('status', '--porcelain') !== '')
    throw new Error(
      'the checkout has uncommitted changes, so its tests would not try the release. Commit or remove them.',
    )
  const obstacle = findClusterObstacle() ?? findEngineObstacle('docker') ?? findMissing(['docker', 'ctr'], [])
  if (obstacle !== undefined) throw new Error(`${obstacle}. See docs/internals/releasing.md#what-it-needs`)
  console.log(`Waiter ${plan.version}, from commit ${plan.commit}`)

  mkdirSync(dirname(target), { recursive: true })
  // The folder gets its name last, so that files that have not passed their trials cannot be taken for a release.
  const folder = mkdtempSync(`${target}.draft-`)
  const scratch = mkdtempSync(join(tmpdir(), 'waiter-release-'))
  const guard = startGuard(scratch, true)
  for (const path of [folder, scratch]) chmodSync(path, 0o755)
  try {
    for (const [title, step] of Object.entries(STEPS)) {
      console.log(`--- ${title} (at ${process.uptime().toFixed(0)} s)`)
      await step({ plan, folder, scratch })
    }
  } catch (error) {
    throw new Error(`${(error as Error).message}\nThere is no release. The files so far are in ${folder}`)
  } finally {
    rmSync(scratch, { recursive: true, force: true })
    guard.dismiss()
  }
  renameSync(folder, target)
  const indent = (lines: readonly string[]): string => lines.map(line => `  ${line}\n`).join('')
  console.log(`\nThe release is in ${target}:\n\n${indent(readdirSync(target))}`)
  console.log(`Nothing was published. To publish it, run in that folder:\n\n${indent(listPublishingCommands(plan))}`)
}

function git(...args: readonly string[]): string {
  return execFileSync('git', args, { encoding: 'utf8' }).trimEnd()
}
