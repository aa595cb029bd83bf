// Runs detected builds of public packages with the real tools, and with a mock of PyPI.
import { createHash } from 'node:crypto'
import t from 'tap'
import { createFolder } from '../../packages/cli/test/support/folders.ts'
import { SKIPS_LONG_TESTS } from '../support/long-tests.ts'
import {
  index,
  makeWheel,
  mockPypi,
  needing,
  PROJECT,
  setUp,
  TIMEOUT_MS,
  TOOLS,
  UNCHECKED,
} from '../support/python-builds.ts'

t.setTimeout(TIMEOUT_MS)

for (const { name, lock } of TOOLS)
  t.test(`${name} installs a lock file of public packages`, needing(name, SKIPS_LONG_TESTS), async t => {
    const { real, twin, plain, published, open, withLock, build } = await setUp(t, name)
    const pypi = await mockPypi(t, published)
    const Pipfile = `${index('source', 'pypi', 'https://pypi.org/simple', 'verify_ssl = true')}[packages]\nplain = "*"\nacme-lib = "*"`
    const locked = await withLock(name === 'pipenv' ? { Pipfile } : { 'pyproject.toml': PROJECT }, lock, pypi)
    t.match(await build(locked, pypi), /^(?!.*Trying pip).*installs the packages.*\npublic$/s, 'from PyPI')
    t.match(await build(locked, { PIP_INDEX_URL: open }), /^(?!.*Trying pip).*own source.*\npublic$/s, 'from a mirror')
    if (name === 'uv') {
      const wheels = { PIP_NO_INDEX: '1', PIP_FIND_LINKS: createFolder(t, Object.fromEntries([twin, plain])) }
      t.match(await build(locked, wheels), /could not install uv.lock.*failed$/s, 'without the tool')
      t.match(await build({ ...locked, ...UNCHECKED }, wheels), /checks no hashes.*public$/s, 'with consent')
      const stale = await withLock({ 'pyproject.toml': PROJECT.replace(', "plain"', '') }, lock, pypi)
      t.match(await build({ ...stale, 'pyproject.toml': PROJECT }, pypi), /run uv lock.*failed$/s, 'out of date')
    }
    published.set(twin[0], real[1])
    t.match(await build(locked, pypi), /no fitting file with a hash.*failed$/s, 'a changed file is refused')
    t.match(await build(locked), /own source.*no fitting file with a hash.*failed$/s, 'also from a mirror')
    if (name !== 'uv') return
    const ownWheels = { PIP_NO_INDEX: '1', PIP_FIND_LINKS: createFolder(t, Object.fromEntries(published)) }
    t.match(await build(locked, ownWheels), /--without-hashes.*failed$/s, 'and from a folder of wheels')
    t.match(
      await build({ ...locked, ...UNCHECKED }, ownWheels),
      /checks no hashes.*private$/s,
      'unless the owner agrees',
    )
  })

t.test('pip gets the conditions, and a server beside hashes', needing('python3', SKIPS_LONG_TESTS), async t => {
  const { twin, plain, published, build } = await setUp(t, 'python3')
  const absent = 'a = {version = "*", platform = "win32"}\nb = {version = "*", python = "~2.7 || >=3.0 <3.4"}'
  const poetry = `[tool.poetry.dependencies]\nacme-lib = {version = "^1", python = "^3.6"}\nplain = "*"\n${absent}`
  t.match(await build({ 'pyproject.toml': poetry }), /public$/)
  published.set(...makeWheel(t, 'gunicorn', ''))
  const pins = [twin, plain].map(
    ([file, bytes]) => `${file.split('-')[0]}==1.0 --hash=sha256:${createHash('sha256').update(bytes).digest('hex')}`,
  )
  t.match(
    await build({ 'requirements.txt': pins.join('\n'), Procfile: 'web: gunicorn a:b' }),
    /installed gunicorn.*public$/s,
  )
})
