import { spawnSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import t from 'tap'
import { TOOLS } from '../../scripts/lib/tools.mjs'

const run = (...args: string[]) => spawnSync(process.execPath, ['scripts/run-tool.mjs', ...args], { encoding: 'utf8' })

t.test('each kind of tool lists its names, and each name has a program', async t => {
  for (const [kind, tools] of Object.entries(TOOLS)) {
    const { status, stdout } = run(kind)
    t.equal(status, 0)
    for (const [name, [file]] of Object.entries(tools)) t.ok(stdout.includes(`  ${name} `) && existsSync(file), name)
  }
})

t.test('a tool gets its options, and an unknown name is refused', async t => {
  t.match(run('sim', 'raft', '--no-such-option'), { stderr: /--no-such-option/ })
  t.match(run('bench', 'nginx'), { status: 2, stdout: /^$/, stderr: /unknown name "nginx".*proxy/s })
})

t.test('benchmarks/README.md names every benchmark', async t => {
  const page = readFileSync('benchmarks/README.md', 'utf8')
  for (const name of Object.keys(TOOLS.bench)) t.match(page, `\`bench -- ${name}\``)
})

t.test('the check of numbered rules refuses two rules with one id', async t => {
  const sample = {
    'SPEC.md': '- **A1** One rule.\n- **A1** Another.\n',
    test: { 'a.test.ts': "t.test('A1 one rule')" },
  }
  const options = { cwd: t.testdir({ packages: { sample } }), encoding: 'utf8' } as const
  const result = spawnSync(process.execPath, [resolve('scripts/check-spec-coverage.ts')], options)
  t.match(result, { status: 1, stderr: /A1 is the id of more than one rule/ })
})

t.test('the layer check refuses an import from the core into the application half, but not the reverse', async t => {
  const importing = (path: string) => `import '${path}'\n`
  const src = {
    scaling: { 'core.ts': importing('../steps/part.ts') },
    steps: { 'part.ts': importing('../state/state.ts') },
    state: { 'state.ts': '' },
  }
  const cwd = t.testdir({ 'tsconfig.base.json': '{}', packages: { leader: { src } } })
  const args = ['--config', resolve('.dependency-cruiser.cjs'), 'packages']
  // The exit code is the number of violations.
  t.match(spawnSync(resolve('node_modules/.bin/depcruise'), args, { cwd, encoding: 'utf8' }), {
    status: 1,
    stdout: /the-core-imports-no-application-part.*core\.ts/,
  })
})
