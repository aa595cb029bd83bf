/** Runs `.ci/run` and `npm run check` with stand-ins for the installers and for npm. Its PATH has no real installer. */
import { spawnSync } from 'node:child_process'
import { chmodSync, readFileSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { findCommand } from '../../benchmarks/proxy/contestant.ts'

const REAL_PROGRAMS = 'bash cat chmod dirname grep mktemp nice rm sleep tail tee touch'.split(' ')
const PASSES = "echo '2 passed, 0 failed, 0 skipped'"
/** An installation that fails must end the gate without waiting for this. */
const NEVER_ENDS = 'exec sleep 1000'
const REFUSES_CHROMIUM = 'case "$*" in *chromium*) echo "E: Unable to locate package chromium"; exit 100 ;; esac'

/** Returns the exit code, and the lines of the summary. */
function runGate(t: Test, standIns: Readonly<Record<string, string>>, ...options: string[]) {
  const quiet = Object.fromEntries(['apt-get', 'dpkg-deb', 'micromamba', 'node'].map(name => [name, '']))
  const scripts = Object.entries({ ...quiet, npm: PASSES, ...standIns })
  const root = t.testdir({
    '.ci': { run: readFileSync('.ci/run') },
    bin: Object.fromEntries(scripts.map(([name, script]) => [name, `#!/bin/sh\n${script}\n`])),
    usr: { sbin: {} },
  })
  for (const [name] of scripts) chmodSync(join(root, 'bin', name), 0o755)
  for (const name of REAL_PROGRAMS) symlinkSync(findCommand(name) as string, join(root, 'bin', name))
  const { status, stdout } = spawnSync('bash', [join(root, '.ci/run'), ...options], {
    env: { PATH: join(root, 'bin'), DPKG_ROOT: root },
    encoding: 'utf8',
    timeout: 120_000,
  })
  const lines = stdout.trimEnd().split('\n')
  const summaryStart = lines.findIndex(line => line.startsWith('--- summary'))
  return [status, ...(summaryStart < 0 ? lines.slice(-2) : lines.slice(summaryStart + 1))]
}

for (const [source, standIns] of [
  ['Debian', { 'apt-get': REFUSES_CHROMIUM }],
  ['conda-forge', { micromamba: 'exit 1' }],
] as const) {
  t.test(`a failed installation from ${source} ends the gate`, async t => {
    t.strictSame(runGate(t, { ...standIns, npm: NEVER_ENDS }), [
      1,
      `FAILED the installation from ${source}. With --allow-skips, the tests that need it would be skipped.`,
      '0 passed, 1 failed, 0 skipped',
    ])
  })
}

t.test('with --allow-skips the gate goes on, and names what each suite has skipped', async t => {
  const npm = `case "$*" in
    *--allow-skips*) echo "skipped a test ($*)"; echo '1 passed, 0 failed, 1 skipped' ;;
    *) ${PASSES} ;;
  esac`
  t.strictSame(runGate(t, { 'apt-get': REFUSES_CHROMIUM, npm }, '--allow-skips'), [
    0,
    'skipped a test (test -- --allow-skips)',
    'skipped a test (run test:e2e -- --allow-skips)',
    'skipped a test (run test:containers -- --allow-skips)',
    'skipped a test (run test:cluster -- --allow-skips)',
    '6 passed, 0 failed, 4 skipped',
  ])
})

t.test('without the option, no suite may skip', async t => {
  const npm = `case "$*" in *--allow-skips*) exit 1 ;; esac; ${PASSES}`
  t.strictSame(runGate(t, { npm }), [0, '10 passed, 0 failed, 0 skipped'])
})

t.test('a failed test, a missing result and an exit code each fail the gate', async t => {
  const npm = `case "$*" in
    *test:e2e*) echo 'FAILED a test'; echo '4 passed, 1 failed, 0 skipped'; exit 1 ;;
    *test:containers*) ;;
    *test:cluster*) ${PASSES}; exit 3 ;;
    *) ${PASSES} ;;
  esac`
  t.strictSame(runGate(t, { npm }), [
    1,
    'FAILED a test',
    'FAILED test:containers: it printed no result',
    'FAILED test:cluster: it ended with 3',
    '10 passed, 3 failed, 0 skipped',
  ])
})

/** Runs a script of package.json as npm would, and returns the exit code and the output. */
function runScript(t: Test, name: string, npm: string, ...options: string[]) {
  const bin = t.testdir({ npm: `#!/bin/sh\n${npm}\n` })
  chmodSync(join(bin, 'npm'), 0o755)
  symlinkSync(process.execPath, join(bin, 'node'))
  const command = [JSON.parse(readFileSync('package.json', 'utf8')).scripts[name], ...options].join(' ')
  const { status, stdout } = spawnSync('/bin/sh', ['-c', command], { env: { PATH: bin }, encoding: 'utf8' })
  return [status, ...stdout.trimEnd().split('\n')]
}

t.test('npm run check passes --allow-skips to each test suite, and adds up the results', async t => {
  const npm = `echo "skipped a test ($*)"; echo '2 passed, 0 failed, 1 skipped'`
  t.strictSame(runScript(t, 'check', npm, '--allow-skips'), [
    0,
    'skipped a test (run check:static --)',
    'skipped a test (run test -- --allow-skips)',
    'skipped a test (run test:e2e -- --allow-skips)',
    '6 passed, 0 failed, 3 skipped',
  ])
})

t.test('npm run test:deployment goes on after a suite without a result, and fails', async t => {
  const npm = `case "$*" in 'run test:containers -- --long' | 'run test:cluster -- --long') ${PASSES} ;; esac`
  t.strictSame(runScript(t, 'test:deployment', npm), [
    1,
    'FAILED test:e2e: it ended with 0 and printed no result',
    '4 passed, 1 failed, 0 skipped',
  ])
})
