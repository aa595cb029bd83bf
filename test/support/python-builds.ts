// Package indexes on loopback, and detected Python builds that use them.
import { execFile, spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer, type RequestListener, type Server } from 'node:http'
import { createServer as createSecureServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { Test } from 'tap'
import { createFolder, type Files, writeFiles } from '../../packages/cli/test/support/folders.ts'
import { planFolder } from '../../packages/cli/test/support/plans.ts'

export type Variables = Readonly<Record<string, string>>

interface Tool {
  readonly name: string
  readonly lock: string
  files(own: string, open: string): Files
}

export const TIMEOUT_MS = 900_000
const SIMPLE_JSON = 'application/vnd.pypi.simple.v1+json'
export const PROJECT =
  '[project]\nname = "shop"\nversion = "1"\nrequires-python = ">=3.9"\ndependencies = ["acme-lib", "plain"]\n'
/** The settings with which an owner lets pip stand in for the lock file's tool. */
export const UNCHECKED: Files = {
  'waiter-app.yaml': 'build: python3 -m venv .venv && sh .waiter/install-packages.sh --without-hashes',
}
export const index = (table: string, name: string, url: string, more = ''): string =>
  `[[${table}]]\nname = "${name}"\nurl = "${url}"\n${more}\n`
export const TOOLS: readonly Tool[] = [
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
export const needing = (tool: string, skip: string | false): object => ({
  skip: skip || (locate(tool) === '' && `needs ${tool}`),
  timeout: TIMEOUT_MS,
})

export function makeWheel(t: Test, name: string, code: string, tag = ''): readonly [string, Buffer] {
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

/** Answers with PyPI's JSON if that is all the client accepts. */
function answerAsIndex(wheels: ReadonlyMap<string, Buffer>, origin = ''): RequestListener {
  return ({ url = '', headers }, response) => {
    const [, kind, name = ''] = url.split('/')
    const files = [...wheels]
      .filter(([file]) => file.startsWith(`${name.replaceAll('-', '_')}-`))
      .map(([filename, bytes]) => {
        const hashes = { sha256: createHash('sha256').update(bytes).digest('hex') }
        return { filename, url: `${origin}/files/${filename}`, hashes, digests: hashes, packagetype: 'bdist_wheel' }
      })
    const send = (type: string, body: string | Buffer): void =>
      void response.writeHead(200, { 'content-type': type, 'content-length': body.length }).end(body)
    const info = { name, version: '1.0', summary: '', requires_dist: [], requires_python: null, yanked: false }
    if (wheels.has(name)) send('application/octet-stream', wheels.get(name)!)
    else if (files.length === 0) response.writeHead(404).end()
    else if (kind === 'pypi' || headers.accept === SIMPLE_JSON)
      send(SIMPLE_JSON, JSON.stringify({ name, info, files, urls: files, versions: ['1.0'] }))
    else
      send(
        'text/html',
        files.map(one => `<a href="${one.url}#sha256=${one.hashes.sha256}">${one.filename}</a>`).join(''),
      )
  }
}

async function listen(t: Test, server: Server): Promise<string> {
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => server.close())
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

export async function serveIndex(t: Test, wheels: ReadonlyMap<string, Buffer>): Promise<string> {
  return `${await listen(t, createServer(answerAsIndex(wheels)))}/simple`
}

/** Returns the variables for a proxy that answers each tunnel itself, in the place of PyPI. */
export async function mockPypi(t: Test, wheels: ReadonlyMap<string, Buffer>): Promise<Variables> {
  const cwd = createFolder(t, {})
  const request = 'openssl req -x509 -newkey rsa:2048 -nodes'
  const authority = `${request} -subj /CN=test -keyout ca-key -out ca -addext keyUsage=keyCertSign`
  const leaf = `${request} -subj /CN=index -keyout key -out cert -CA ca -CAkey ca-key -addext basicConstraints=CA:FALSE -addext subjectAltName=DNS:pypi.org`
  spawnSync('sh', ['-c', `${authority} && ${leaf}`], { cwd })
  const [key, cert] = ['key', 'cert'].map(name => readFileSync(join(cwd, name)))
  const secure = createSecureServer({ key, cert }, answerAsIndex(wheels, 'https://pypi.org'))
  const proxy = createServer().on('connect', (_, socket) => {
    socket.write('HTTP/1.1 200 OK\r\n\r\n')
    secure.emit('connection', socket)
  })
  const ca = join(cwd, 'ca')
  return { HTTPS_PROXY: await listen(t, proxy), PIP_CERT: ca, SSL_CERT_FILE: ca, REQUESTS_CA_BUNDLE: ca }
}

/** Returns a folder with a `python3` whose environments get a copy of pip. Installing pip would take most of a build. */
function makeQuickPython(t: Test): string {
  const folder = createFolder(t, {})
  const python = locate('python3')
  spawnSync(python, ['-m', 'venv', join(folder, 'model')])
  const script = `#!/bin/sh
[ "$1 $2" = "-m venv" ] || exec ${python} "$@"
${python} "$@" --without-pip && for last; do :; done && cd "$last" && cp -pR ${folder}/model/lib . &&
sed "s,${folder}/model,$PWD," ${folder}/model/bin/pip >bin/pip && chmod +x bin/pip`
  writeFileSync(join(folder, 'python3'), script, { mode: 0o755 })
  return folder
}

export async function setUp(t: Test, tool: string) {
  const PATH = `${makeQuickPython(t)}:${process.env.PATH}`
  const real = makeWheel(t, 'acme-lib', 'print("private")')
  // pip prefers a wheel with a build number.
  const twin = makeWheel(t, 'acme-lib', 'print("public")', '-1')
  const plain = makeWheel(t, 'plain', '')
  // The build installs its tool from the index. This package calls the installed one.
  const launcher = makeWheel(t, tool, `import os, sys\nmain = lambda: os.execv("${locate(tool)}", sys.argv)`)
  const owned = new Map([real])
  const own = await serveIndex(t, owned)
  const published = new Map([twin, plain, launcher, makeWheel(t, 'poetry-plugin-export', '')])
  const open = await serveIndex(t, published)
  const run = async (cwd: string, command: string, variables: Variables = {}): Promise<string> => {
    // The proxy refuses all tunnels, so no tool reaches the real PyPI.
    const offline = { HTTPS_PROXY: new URL(open).origin, PIP_DISABLE_PIP_VERSION_CHECK: '1', PDM_CHECK_UPDATE: 'false' }
    const env = {
      PATH,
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
  return { real, twin, plain, published, owned, own, open, run, withLock, build }
}
