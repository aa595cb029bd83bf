// test/deploying/python-indexes.test.ts runs such builds with the real tools.
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import t from 'tap'
import { createFolder, type Files } from './support/folders.ts'
import { planFiles, planFolder } from './support/plans.ts'

const SCRIPT = '.waiter/install-packages.sh'
const OWN = 'https://own.example/simple'
const PYPI = 'https://pypi.org/simple'
const PROJECT = '[project]\ndependencies = ["acme"]\n'
const APP = { 'main.py': 'import os\nos.environ["PORT"]', 'pyproject.toml': PROJECT }
const LOCKED = '[[package]]\nname = "acme"\nversion = "1"\n'
const index = (table: string): string => `[[${table}]]\nname = "own"\nurl = "${OWN}"\n`
const uvLock = (url: string): Files => ({
  'uv.lock': `${LOCKED}source = {registry = "${url}"}\nwheels = [{hash = "sha256:1"}]`,
})
const UV = { 'pyproject.toml': `${PROJECT}${index('tool.uv.index')}[tool.uv.sources]\nacme = {index = "own"}` }
const LIST = { 'requirements.txt': 'acme==1' }

t.test('a project with an index of its own is installed by its tool, or from the locked files', async t => {
  const hashed = `${LOCKED}files = [{hash = "sha256:1"}]\n`
  const pipenv = { _meta: { sources: [{ url: OWN }] }, default: { acme: { version: '==1', hashes: ['sha256:1'] } } }
  const rows: readonly (readonly [Files, RegExp])[] = [
    [{ ...UV, ...uvLock(OWN) }, /uv" sync --no-dev --inexact\n/],
    [uvLock(OWN), /uv" sync .*--frozen/],
    [{ ...UV, ...LIST }, /uv" sync .*\n\)\n$/],
    [{ 'uv.toml': index('index'), ...LIST }, /UV_INDEX_URL.*uv" pip install -r requirements.txt/s],
    [{ 'uv.toml': `[pip]\nindex-url = "${OWN}"` }, /^(?!.*UV_INDEX_URL).*uv" pip install/s],
    [
      {
        'pyproject.toml': `${PROJECT}[tool.uv]\nworkspace.members = ["a"]\nsources.a.workspace = true`,
        'a/pyproject.toml': UV['pyproject.toml'],
      },
      /uv" sync/,
    ],
    [{ ...uvLock(OWN), ...LIST }, /^.*PIP_INDEX_URL.*\n\S+ .waiter\/fetch-locked.py && .* -r requirements.txt -c /],
    [{ 'poetry.lock': `${hashed}source = {type = "legacy", url = "${OWN}"}` }, /poetry" install/],
    [{ 'pdm.toml': `[pypi.own]\nurl = "${OWN}"`, 'pdm.lock': hashed }, /pdm" sync/],
    [{ 'pyproject.toml': PROJECT + index('tool.pdm.source') }, /pdm" install/],
    [{ Pipfile: '[packages]\nacme = "*"', 'Pipfile.lock': pipenv }, /pipenv" sync/],
  ]
  for (const [files, script] of rows) {
    const plan = await planFiles(t, { ...APP, ...files })
    t.equal(plan.build, `python3 -m venv .venv && sh ${SCRIPT}`, Object.keys(files).join())
    t.match(plan.files?.[SCRIPT], script)
    if (Object.keys(files).some(name => name.endsWith('.lock')))
      t.match(JSON.parse(plan.files!['.waiter/locked.json']!).packages, {
        acme: [{ version: '1', hashes: ['sha256:1'] }],
      })
  }
  const stale = await planFiles(t, { ...APP, ...UV, ...LIST, ...uvLock(PYPI) })
  t.match(stale.files?.['.waiter/locked.json'], '"acme":[]', 'an outdated lock file does not make a name public')
})

t.test('a lock file of public packages is installed by its tool', async t => {
  for (const files of [
    uvLock(PYPI),
    { ...uvLock(PYPI), 'pyproject.toml': `${PROJECT}${index('tool.uv.index')}explicit = true` },
    { 'poetry.lock': LOCKED, 'uv.toml': index('index') },
  ])
    t.match((await planFiles(t, { ...APP, ...files })).files?.[SCRIPT], /(uv|poetry) installs the packages of \1.lock/)
  const unlocked = await planFiles(t, { ...APP, 'waiter-app.yaml': `build: sh ${SCRIPT}` })
  t.match(unlocked.files?.[SCRIPT], /^\S+pip install -r/, 'settings that call the script outlive the lock file')
})

t.test('pip gets the conditions of Poetry and Pipenv', async t => {
  const poetry = (entry: string): Files => ({ 'pyproject.toml': `[tool.poetry.dependencies]\na = ${entry}` })
  const rows: readonly (readonly [Files, string])[] = [
    [poetry('{version = "*", platform = "win32"}'), 'a ; sys_platform == "win32"'],
    [
      poetry('[{version = "1", python = "<3.9.2"}, {version = "2", python = "^3.10"}]'),
      'a==1 ; python_full_version < "3.9.2"\na==2 ; python_version >= "3.10" and python_version == "3.*"',
    ],
    [
      { Pipfile: `[packages]\na = {os_name = "== 'nt'", platform_system = "!= 'Linux'"}` },
      "a ; (os_name == 'nt') and (platform_system != 'Linux')",
    ],
  ]
  for (const [files, lines] of rows)
    t.equal((await planFiles(t, { ...APP, ...files })).files?.['.waiter/requirements.txt'], `${lines}\n`)
})

t.test('the server is installed apart from a list with hashes', async t => {
  const plan = await planFiles(t, { Procfile: 'web: gunicorn a:b', 'requirements.txt': 'a==1 \\\n --hash=sha256:1' })
  t.match(plan.build, /-r requirements.txt && \S+pip install gunicorn$/)
})

t.test('the build says which Python was wanted and which it uses', async t => {
  const range = (text: string): Files => ({ 'pyproject.toml': `[project]\nrequires-python = "${text}"` })
  const rows: readonly (readonly [Files, RegExp])[] = [
    [{ '.python-version': '3.39' }, /^.python-version asks for Python 3.39. .* uses Python 3.11.2.\n.*Python 3.39 on/],
    [range('>=3.13'), /asks for Python >=3.13.*write 3.13 in .python-version/s],
    [range('>=3.8,<3.11'), /Install Python 3.10/],
    [range('~=3.9.0'), /Install Python 3.9/],
    ...['~=3.9', '^3.11.1', '>=3, <4', '==3.11.*'].map(text => [range(text), /uses Python 3.11.2.\n$/] as const),
  ]
  for (const [files, output] of rows) {
    const { script } = await planFiles(t, { ...APP, ...files })
    const python = 'python3() { [ "$1" = -V ] && echo Python 3.11.2; }'
    t.match(String(spawnSync('sh', ['-c', `${python}; ${script}`]).stdout), output)
  }
})

t.test('other builds stay as they are', async t => {
  for (const files of [
    { ...LIST, ...uvLock(PYPI) },
    { ...uvLock(OWN), 'requirements.txt': `--index-url ${OWN}\nacme` },
    { ...UV, 'requirements.txt': 'acme==1 --hash=sha256:1' },
    { ...UV, 'waiter-app.yaml': 'build: make' },
  ])
    t.equal((await planFiles(t, { ...APP, ...files })).files?.[SCRIPT], undefined, Object.keys(files).join())
})

t.test('a member of a workspace does not ask a registry for its sibling', async t => {
  const member = (range: string, more: Files = {}): string => {
    const top = createFolder(t, {
      'package.json': { workspaces: ['apps/*', './ui'] },
      'ui/package.json': { name: 'ui', version: '2.0.0' },
      'apps/web/package.json': { scripts: { start: 'node a.js' }, devDependencies: { ui: range } },
      ...more,
    })
    return join(top, 'apps/web')
  }
  const advice = { message: /needs \.\.\/\.\.\/ui,.*build: cd apps\/web/s }
  await t.rejects(planFolder(member('*')), advice)
  await t.resolves(planFolder(member('^1')))
  await t.resolves(planFolder(member('*', { 'apps/web/package-lock.json': {} })))
  await t.resolves(planFolder(member('*', { 'apps/web/waiter-app.yaml': 'build: npm install' })))
  await t.resolves(planFolder(member('*', { 'package.json': { workspaces: ['ui'] } })))
  const uv = createFolder(t, {
    'pyproject.toml': '[tool.uv]\nworkspace.members = ["*"]\nsources.acme.workspace = true',
    'web/pyproject.toml': PROJECT,
    'web/main.py': APP['main.py'],
  })
  await t.rejects(planFolder(join(uv, 'web')), { message: /says where acme comes from/ })
})
