// Runs detected builds with the real tools. A private and a public index both have `acme-lib`, with different code.
import { execFile, spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync, rmSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { promisify } from 'node:util'
import t, { type Test } from 'tap'
import { createFolder, type Files, writeFiles } from '../../packages/cli/test/support/folders.ts'
import { planFolder } from '../../packages/cli/test/support/plans.ts'
import { SKIPS_LONG_TESTS } from '../support/long-tests.ts'

type Variables = Readonly<Record<string, string>>

interface Tool {
  readonly name: string
  readonly lock: string
  files(own: string, open: string): Files
}

const TIMEOUT_MS = 900_000
const PROJECT =
  '[project]\nname = "shop"\nversion = "1"\nrequires-python = ">=3.9"\ndependencies = ["acme-lib", "plain"]\n'
const index = (table: string, name: string, url: string, more = ''): string =>
  `[[${table}]]\nname = "${name}"\nurl = "${url}"\n${more}\n`
const TOOLS: readonly Tool[] = [
  {
    name: 'uv',
    lock: 'uv.lock',
    files: (own, open) => ({
      'pyproject.toml': `${PROJECT}[tool.uv.sources]\nacme-lib = {index = "own"}\n${index('tool.uv.index', 'own', own, 'explicit = true')}${index('tool.uv.index', 'open', open, 'default = true')}`,
    }),
  },
  {
    name: 'poetry',
    lock: 'poetry.lock',
    files: (own, open) => ({
      'pyproject.toml': `${PROJECT}[tool.poetry.dependencies]\nacme-lib = {source = "own"}\n${index('tool.poetry.source', 'open', open)}${index('tool.poetry.source', 'own', own, 'priority = "explicit"')}`,
    }),
  },
  {
    name: 'pdm',
    lock: 'pdm.lock',
    files: (own, open) => ({
      'pyproject.toml': `${PROJECT}${index('tool.pdm.source', 'pypi', open)}${index('tool.pdm.source', 'own', own, 'include_packages = ["acme-*"]')}`,
    }),
  },
  {
    name: 'pipenv',
    lock: 'Pipfile.lock',
    files: (own, open) => ({
      Pipfile: `${index('source', 'open', open, 'verify_ssl = false')}${index('source', 'own', own, 'verify_ssl = false')}[packages]\nplain = "*"\nacme-lib = {version = "*", index = "own"}`,
    }),
  },
]

const locate = (tool: string): string => String(spawnSync('sh', ['-c', `command -v ${tool}`]).stdout).trim()
const needing = (tool: string): object => ({
  skip: SKIPS_LONG_TESTS || (locate(tool) === '' && `needs ${tool}`),
  timeout: TIMEOUT_MS,
})

function makeWheel(t: Test, name: string, code: string, tag = ''): readonly [string, Buffer] {
  const module = name.replaceAll('-', '_')
  const info = `${module}-1.0.dist-info`
  const files = {
    [`${module}.py`]: code,
    [`${info}/METADATA`]: `Metadata-Version: 2.1\nName: ${name}\nVersion: 1.0\n`,
    [`${info}/WHEEL`]: 'Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n',
    [`${info}/entry_points.txt`]: `[console_scripts]\n${name} = ${module}:main\n`,
  }
  const record = [...Object.keys(files), `${info}/RECORD`].map(path => `${path},,\n`).join('')
  const cwd = createFolder(t, { ...files, [`${info}/RECORD`]: record })
  spawnSync('python3', ['-m', 'zipfile', '-c', 'wheel', `${module}.py`, info], { cwd })
  return [`${module}-1.0${tag}-py3-none-any.whl`, readFileSync(join(cwd, 'wheel'))]
}

async function serveIndex(t: Test, wheels: ReadonlyMap<string, Buffer>): Promise<string> {
  const server = createServer(({ url = '' }, response) => {
    const [, kind, name = ''] = url.split('/')
    const links = [...wheels]
      .filter(([file]) => kind === 'simple' && file.startsWith(`${name.replaceAll('-', '_')}-`))
      .map(
        ([file, bytes]) =>
          `<a href="/files/${file}#sha256=${createHash('sha256').update(bytes).digest('hex')}">${file}</a>`,
      )
    const body = wheels.get(name) ?? links.join('')
    const type = kind === 'simple' ? 'text/html' : 'application/octet-stream'
    response.writeHead(body === '' ? 404 : 200, { 'content-type': type, 'content-length': body.length }).end(body)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => server.close())
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}/simple`
}

async function setUp(t: Test, tool: string) {
  const real = makeWheel(t, 'acme-lib', 'print("private")')
  // pip prefers a wheel with a build number.
  const twin = makeWheel(t, 'acme-lib', 'print("public")', '-1')
  const plain = makeWheel(t, 'plain', '')
  // The build installs its tool from the index. This package calls the installed one.
  const launcher = makeWheel(t, tool, `import os, sys\nmain = lambda: os.execv("${locate(tool)}", sys.argv)`)
  const owned = new Map([real])
  const own = await serveIndex(t, owned)
  const open = await serveIndex(t, new Map([twin, plain, launcher, makeWheel(t, 'poetry-plugin-export', '')]))
  const run = async (cwd: string, command: string, variables: Variables = {}): Promise<string> => {
    // The proxy refuses all tunnels, so no tool reaches the real PyPI.
    const offline = { HTTPS_PROXY: new URL(open).origin, PIP_DISABLE_PIP_VERSION_CHECK: '1', PDM_CHECK_UPDATE: 'false' }
    const env = {
      PATH: process.env.PATH,
      HOME: createFolder(t, {}),
      PIP_CONFIG_FILE: '/dev/null',
      ...offline,
      ...variables,
    }
    return (await promisify(execFile)('sh', ['-c', `exec 2>&1; ${command}`], { cwd, env })).stdout
  }
  const withLock = async (files: Files, lock: string, variables?: Variables): Promise<Files> => {
    const folder = createFolder(t, files)
    await run(folder, `${tool} lock`, variables)
    return { ...files, [lock]: readFileSync(join(folder, lock)) }
  }
  /** Returns the build's output. Its last line is what the package prints, or `failed`. */
  const build = async (files: Files, variables: Variables = { PIP_INDEX_URL: open }): Promise<string> => {
    const folder = createFolder(t, { ...files, 'main.py': 'import os, plain, acme_lib\nos.environ.get("PORT")' })
    const plan = await planFolder(folder)
    writeFiles(folder, plan.files ?? {})
    const output = await run(folder, `(${plan.script}) && .venv/bin/python main.py || echo failed`, variables)
    rmSync(folder, { recursive: true })
    return output.trim()
  }
  return { real, twin, plain, owned, own, open, run, withLock, build }
}

const BY_TOOL = /^(?!.*Trying pip).*\nprivate$/s

t.setTimeout(TIMEOUT_MS)

for (const { name, lock, files } of TOOLS)
  t.test(`a project of ${name} gets its private package`, needing(name), async t => {
    const { real, twin, owned, own, open, withLock, build } = await setUp(t, name)
    const locked = await withLock(files(own, open), lock)
    t.match(await build(locked), BY_TOOL, 'with a lock file')
    t.match(await build(files(own, open)), BY_TOOL, 'without one')
    t.match(await build({ ...locked, 'requirements.txt': 'acme-lib==1.0\nplain' }), /private$/, 'with an export')
    owned.set(real[0], twin[1])
    t.match(await build(locked), /hash.*failed$/is, 'a file with another hash is refused')
  })

t.test('other places that name an index, and hosts that cannot reach it', needing('uv'), async t => {
  const { real, twin, plain, owned, own, open, run, withLock, build } = await setUp(t, 'uv')
  const settings = { 'uv.toml': index('index', 'own', own) }
  t.match(await build({ ...settings, 'pyproject.toml': PROJECT }), BY_TOOL, 'uv.toml')
  t.match(await build({ ...settings, 'requirements.txt': 'acme-lib\nplain' }), BY_TOOL, 'uv.toml and a list')
  const locked = await withLock({ 'pyproject.toml': PROJECT }, 'uv.lock', { UV_INDEX: own, UV_DEFAULT_INDEX: open })
  t.match(await build(locked), BY_TOOL, 'only the lock file')
  const exported = await run(createFolder(t, locked), 'uv export --frozen 2>/dev/null')
  t.match(await build({ ...locked, 'requirements.txt': exported }), /private$/, 'an export with hashes')
  const declared = await withLock(TOOLS[0]!.files(own, open), 'uv.lock')
  owned.clear()
  const mirror = { PIP_INDEX_URL: await serveIndex(t, new Map([real])), PIP_EXTRA_INDEX_URL: open }
  t.match(await build(declared, mirror), /private$/, 'a mirror')
  const wheels = (one: typeof real): Variables => ({
    PIP_NO_INDEX: '1',
    PIP_FIND_LINKS: createFolder(t, Object.fromEntries([one, plain])),
  })
  t.match(await build(locked, wheels(real)), /private$/, 'a folder of wheels without the tool')
  t.match(
    await build(locked, wheels(twin)),
    /No index has a file of acme-lib.*failed$/s,
    'a folder with the public one',
  )
})

t.test('a list beside an old lock file works on a host that has only the private index', needing('uv'), async t => {
  const { plain, owned, own, open, withLock, build } = await setUp(t, 'uv')
  owned.set(...plain)
  const locked = await withLock({ 'pyproject.toml': PROJECT }, 'uv.lock', { UV_DEFAULT_INDEX: own })
  const oldLock = String(locked['uv.lock']).replaceAll('version = "1.0"', 'version = "0.9"')
  const files = { ...locked, 'uv.lock': oldLock, 'requirements.txt': 'acme-lib==1.0\nplain' }
  t.match(await build(files, { PIP_INDEX_URL: `${own}/` }), /private$/)
  t.match(await build(files, { PIP_INDEX_URL: own, PIP_EXTRA_INDEX_URL: open }), /failed$/, 'with a public index too')
})
