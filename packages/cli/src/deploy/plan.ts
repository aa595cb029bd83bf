import { embedReleaseLine } from '@waiter/applications'
import { APP_FILE, type AppFile } from '../documents/app-file.ts'
import type { JsonObject } from '../documents/json-document.ts'
import { cliError } from '../errors.ts'
import { APACHE_LAUNCHER } from './detect/apache-launcher.ts'
import {
  chooseNodeBuild,
  chooseNodeStart,
  chooseOutputDirectory,
  type Folder,
  findViteBase,
  scriptOf,
} from './node-project.ts'
import { composeProcfileCommand, parseProcfile } from './procfile.ts'

export const RELEASE_CMD = 'release-cmd'
/** The token key which records that the providers plan its deployments. */
export const PLAN_RECORD = 'deploy-plan'

/** The commands of a server, the directory of a static site, or the path of a Dockerfile. */
export type Start =
  | { readonly cmd: string; readonly [RELEASE_CMD]?: string }
  | { readonly static: string }
  | { readonly dockerfile: string }

/** How a folder is built and run. */
export interface Plan {
  /** The file from which the start was chosen. */
  readonly source: string
  readonly start: Start
  /** If the Procfile has a `release` line: that line, and what a token without `release-cmd` gets. */
  readonly withoutStep?: { readonly line: string; readonly cmd: string; readonly defaults: JsonObject } | undefined
  readonly build: string | undefined
  /** The values for keys that neither the folder nor the token sets. */
  readonly defaults: JsonObject
  /** The paths of the databases that the code names. */
  readonly databases?: readonly string[]
  /** True if the token's `affinity` is a guess, but the application now needs it from the first page. */
  readonly endsGuess?: boolean
  /** True if the application refuses host names that it does not know, so that health checks must use its own. */
  readonly checksHostName: boolean
  /** Hints about parts of the folder that have no effect. */
  readonly notes: readonly string[]
  /** The note that is repeated if the start fails, because it names the likely reason. */
  readonly doubt?: string | undefined
  /** The language or framework, unless this is a plan of 0.3.0. */
  readonly provider?: string
  /** The value of the token's `deploy-plan`. */
  readonly record?: string | undefined
  /** What the host runs, if that is more than `build`: its `PATH` comes before, and a check of its result after it. */
  readonly script?: string | undefined
  /** The least memory for the build in MiB, unless the settings name a limit. */
  readonly buildMem?: number | undefined
  /** Further files of the upload, by path. */
  readonly files?: Readonly<Record<string, string>>
  /** The Python for a build in a pod, such as 3.12. */
  readonly python?: string | undefined
  /** What the build needs on the hosts. */
  readonly runtimes?: readonly string[]
  /** The plan of 0.3.0, if that applies when this build fails or is refused. */
  readonly fallback?: Plan | undefined
}

/** What the providers have chosen. The settings and a Procfile win over it. */
export interface Found {
  readonly source: string | undefined
  readonly start: Start | undefined
  readonly build: string | undefined
  /** What goes before the `PATH`. */
  readonly path: readonly string[]
  /** The directory of Django's `manage.py`. It is empty or ends with a slash. */
  readonly djangoDirectory: string | undefined
}

export interface Project {
  readonly folder: Folder
  readonly file: AppFile
  /** The content of `package.json`, if the folder has one. */
  readonly manifest: JsonObject | undefined
  /** The Dockerfile, if the folder is built with one. */
  readonly dockerfile?: { readonly path: string; readonly text: string } | undefined
}

const PYTHON_BUILD = 'python3 -m venv .venv && .venv/bin/pip install -r requirements.txt'
/** Files that suggest that a folder with an `index.html` is not a static site. */
const SERVER_FILES = ['server.js', 'server.mjs', 'server.py', 'app.py', 'main.py', 'manage.py', 'main.go', 'index.php']
/** Lines to suggest for folders that are not recognised, by a file that is typical of them. */
const SUGGESTIONS: readonly (readonly [file: string, ...lines: string[]])[] = [
  ['manage.py', 'cmd: gunicorn PROJECT.wsgi'],
  ['requirements.txt', `build: ${PYTHON_BUILD}`, 'cmd: .venv/bin/gunicorn app:app'],
  ['go.mod', 'build: go build -o server .', 'cmd: ./server'],
  ['Cargo.toml', 'build: cargo build --release', 'cmd: target/release/PROGRAM'],
  ['app.py', 'cmd: python3 app.py'],
  ['main.py', 'cmd: python3 main.py'],
  ...['server.js', 'index.js', 'app.js', 'server.mjs', 'index.mjs'].map(name => [name, `cmd: node ${name}`] as const),
  ...['public', 'dist', 'build', 'docs', '_site'].map(name => [`${name}/index.html`, `static: ${name}`] as const),
]

/**
 * Chooses how to build and run a folder. Each setting of `waiter-app.yaml` replaces the detected one.
 *
 * @param found without it, the result is the plan of 0.3.0, which existing tokens rely on
 * @throws WaiterError that says which line to write, if the folder is not recognised
 */
export function planDeployment(project: Project, found?: Found): Plan {
  const { folder, file, manifest, dockerfile } = project
  if (dockerfile !== undefined) return planDockerfile(dockerfile)
  const processes = parseProcfile(folder.has('Procfile') ? folder.read('Procfile') : '')
  const { source, start, withoutStep } = chooseStart(project, processes, found)
  const build = chooseBuild(project, start, found)
  if ('static' in start && build === undefined) requireIndex(folder, start.static)
  const isProcfile = source === 'Procfile'
  const unused = [...processes.keys()].filter(type => isProcfile && type !== 'web' && type !== 'release')
  const base = 'static' in start && file.build === undefined ? findViteBase(folder) : undefined
  const server = source === 'index.html' ? SERVER_FILES.find(name => folder.has(name)) : undefined
  const django = found?.djangoDirectory ?? ''
  const notes = [
    server !== undefined && `Visitors can download ${server}. If it is a server, write its cmd in ${APP_FILE}.`,
    server === 'index.php' && `For PHP, that is:\n  cmd: exec sh ${APACHE_LAUNCHER} .`,
    base !== undefined &&
      `The site loads its files from ${base}. To serve it at /, remove base from its Vite configuration.`,
    unused.length > 0 && `Waiter runs only the web and release lines of the Procfile, not: ${unused.join(', ')}.`,
    'cmd' in start &&
      found === undefined &&
      file.build === undefined &&
      folder.has('requirements.txt') &&
      `The packages of requirements.txt must be on the server. To install them, write in ${APP_FILE}:\n  build: ${PYTHON_BUILD}`,
  ]
  return {
    source,
    start,
    ...(withoutStep && { withoutStep }),
    build,
    defaults: chooseDefaults(start, manifest),
    checksHostName: 'cmd' in start && folder.has(`${django}manage.py`),
    notes: notes.filter(note => note !== false),
  }
}

/** The values for an image's keys that neither a flag, the folder nor the token sets. */
export const IMAGE_DEFAULTS: JsonObject = {
  'concurrency-level': 80,
  cpus: 0.5,
  mem: 512,
  'termination-grace-period-secs': 30,
}

function planDockerfile({ path }: { readonly path: string }): Plan {
  return {
    source: path,
    start: { dockerfile: path },
    build: undefined,
    defaults: IMAGE_DEFAULTS,
    checksHostName: false,
    notes: [],
  }
}

/** Returns the beginning of a shell command that puts these entries before the `PATH`. */
export function exportPath(entries: readonly string[]): string {
  return entries.length === 0 ? '' : `export PATH="${[...new Set(entries)].join('')}$PATH"; `
}

type ChosenStart = Pick<Plan, 'source' | 'start' | 'withoutStep'>

function startServer(source: string, path: string, server: string, line: unknown): ChosenStart {
  if (typeof line !== 'string') return { source, start: { cmd: path + server } }
  const withoutStep = { line, cmd: path + embedReleaseLine(line, server), defaults: SLOW_START }
  return { source, start: { cmd: path + server, [RELEASE_CMD]: path + line }, withoutStep }
}

/** The commands that `--init` has written into the settings have their `PATH` already. */
function startAsWritten(cmd: string, line: unknown, entries: readonly string[]): Start {
  const withPath = (text: string): string => exportPath(entries.filter(entry => !text.includes(entry))) + text
  return {
    cmd: withPath(cmd),
    ...(typeof line === 'string' && entries.length > 0 && { [RELEASE_CMD]: withPath(line) }),
  }
}

function chooseStart(project: Project, processes: ReadonlyMap<string, string>, found: Found | undefined): ChosenStart {
  const { file, manifest } = project
  const { path = [], start, source = '' } = found ?? {}
  const line = file.keys[RELEASE_CMD]
  if (file.cmd !== undefined) return { source: APP_FILE, start: startAsWritten(file.cmd, line, path) }
  if (file.static !== undefined) return { source: APP_FILE, start: { static: file.static } }
  const web = processes.get('web')
  if (web !== undefined) {
    // A Procfile expects the programs of its dependencies on the PATH.
    const tools = [manifest && '$PWD/node_modules/.bin:', String(file.build).includes('.venv') && '$PWD/.venv/bin:']
    const entries = [...tools.filter(tool => typeof tool === 'string'), ...path]
    return startServer('Procfile', exportPath(entries), composeProcfileCommand(web), line ?? processes.get('release'))
  }
  if (start === undefined) return chooseByScripts(project)
  return 'cmd' in start
    ? startServer(source, exportPath(path), start.cmd, path.length === 0 ? undefined : (line ?? start[RELEASE_CMD]))
    : { source, start }
}

function chooseByScripts({ folder, manifest }: Project): ChosenStart {
  if (manifest !== undefined) {
    const cmd = chooseNodeStart(manifest, folder)
    if (cmd !== undefined) return { source: 'package.json', start: { cmd } }
    if (scriptOf(manifest, 'build') !== undefined)
      return { source: 'package.json', start: { static: chooseOutputDirectory(manifest, folder) } }
  }
  if (folder.has('index.html')) return { source: 'index.html', start: { static: '.' } }
  const [, ...lines] = SUGGESTIONS.find(([name]) => folder.has(name)) ?? ['', 'cmd: ./server --port $PORT']
  throw cliError(
    'document',
    [
      'This folder has no Procfile with a web line, no package.json with a start or build script, and no index.html.',
      `Say how to run it in ${APP_FILE}, for example:`,
      ...lines.map(line => `  ${line}`),
      'A server must listen on the port in $PORT.',
    ].join('\n'),
  )
}

function chooseBuild({ folder, file, manifest }: Project, start: Start, found: Found | undefined): string | undefined {
  if (file.build !== undefined) return file.build || undefined
  if (found !== undefined) return found.build
  const build = manifest && chooseNodeBuild(manifest, folder)
  // A built site does not need its tools, which are usually a hundred times as large.
  return build !== undefined && 'static' in start && start.static !== '.' ? `${build} && rm -rf node_modules` : build
}

function requireIndex(folder: Folder, directory: string): void {
  const index = directory === '.' ? 'index.html' : `${directory}/index.html`
  if (folder.has(index)) return
  throw cliError(
    'document',
    `The static site has no ${index}, and no build makes it. If .gitignore leaves it out, write !${directory} in .waiterignore.`,
  )
}

/** A `release` line in `cmd` may run within a start. */
const SLOW_START = { 'grace-period-secs': 120 }

function chooseDefaults(start: Start, manifest: JsonObject | undefined): JsonObject {
  const common = { 'termination-grace-period-secs': 30 }
  // A build has the memory limit of its service, and a bundler needs more than most servers.
  const mem = manifest !== undefined && scriptOf(manifest, 'build') !== undefined ? 1024 : 512
  if ('static' in start)
    return { 'concurrency-level': 200, cpus: 0.1, mem: manifest === undefined ? 256 : mem, ...common }
  // Other servers often have only a few workers, so further requests should start further instances.
  if (manifest === undefined) return { 'concurrency-level': 20, cpus: 0.5, mem, ...common }
  return { 'concurrency-level': 80, cpus: 0.5, mem, ...common, env: { NODE_ENV: 'production' } }
}
