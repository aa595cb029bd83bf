import { embedReleaseLine } from '@waiter/applications'
import type { JsonObject } from '@waiter/documents'
import { IMAGE_SERVER_DEFAULTS } from '@waiter/services'
import { APP_FILE, type AppFile } from './app-file.ts'
import { folderError } from './errors.ts'

import { findViteBase, scriptOf } from './kinds/node/project.ts'
import { composeProcfileCommand, parseProcfile, refuseWorkers } from './procfile.ts'
import type { Folder } from './providers/folder.ts'

export const RELEASE_CMD = 'release-cmd'
/** The token key that records the plan's provider. */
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
  /** The path below which a site's pages look for its files. */
  readonly sitePrefix?: string
  /** The values for keys that neither the folder nor the token sets. */
  readonly defaults: JsonObject
  /** The keys of those `defaults` that the token keeps only as long as its code needs them. */
  readonly neededKeys?: readonly string[]
  /** The paths of the databases that the code names. */
  readonly databases?: readonly string[]
  /** Each finding makes the code unsafe for anybody but its owner. Setting any one of its variables mends it. */
  readonly findings?: Readonly<Record<string, readonly string[]>>
  /** A hash of the migrations that the release step applies. */
  readonly migrations?: string | undefined
  /** True if the token's `affinity` is a guess, but the application now needs it from the first page. */
  readonly endsGuess?: boolean
  /** True if the application refuses host names that it does not know, so that health checks must use its own. */
  readonly checksHostName: boolean
  /** Hints about parts of the folder that have no effect. */
  readonly notes: readonly string[]
  /** The note that is repeated if the start fails, because it names the likely reason. */
  readonly doubt?: string | undefined
  /** The language or framework. */
  readonly provider: string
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
  /** The lines of advice that the command prints if the build fails. */
  readonly buildAdvice?: readonly string[]
}

/** What the providers have chosen. The settings and a Procfile win over it. */
export interface Found {
  /** The language or framework, if a provider has recognised one. */
  readonly name: string | undefined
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
 * @throws WaiterError that says which line to write, if the folder is not recognised
 */
export function planDeployment(project: Project, found: Found): Plan {
  const { folder, file, manifest } = project
  const processes = parseProcfile(folder.has('Procfile') ? folder.read('Procfile') : '')
  const { source, start, withoutStep } = chooseStart(project, processes, found)
  const build = file.build === undefined ? found.build : file.build || undefined
  if ('static' in start && build === undefined) requireIndex(folder, start.static)
  const isProcfile = source === 'Procfile'
  const unused = [...processes.keys()].filter(type => isProcfile && type !== 'web' && type !== 'release')
  refuseWorkers(unused, processes, file.skipChecks)
  const base = 'static' in start ? findViteBase(folder) : undefined
  const django = found.djangoDirectory ?? ''
  const notes = [
    base?.startsWith('http') === true &&
      `The site loads its files from ${base}. To serve it at /, remove base from its Vite configuration.`,
    unused.length > 0 && `Waiter runs only the web and release lines of the Procfile, not: ${unused.join(', ')}.`,
  ]
  return {
    source,
    provider: found.name ?? ('static' in start ? 'Site' : 'Command'),
    start,
    ...(withoutStep && { withoutStep }),
    build,
    ...(base?.startsWith('/') && { sitePrefix: base.replace(/\/$/, '') }),
    defaults: chooseDefaults(start, manifest),
    checksHostName: 'cmd' in start && folder.has(`${django}manage.py`),
    notes: notes.filter(note => note !== false),
  }
}

/** The values for an image's keys that neither a flag, the folder nor the token sets. */
export const IMAGE_DEFAULTS: JsonObject = { ...IMAGE_SERVER_DEFAULTS, cpus: 0.5, mem: 512 }

export function planDockerfile({ path }: { readonly path: string }): Plan {
  return {
    source: path,
    provider: 'Dockerfile',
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

function chooseStart(project: Project, processes: ReadonlyMap<string, string>, found: Found): ChosenStart {
  const { file, manifest } = project
  const { path, start, source = '' } = found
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
  if (start === undefined) return chooseSite(project.folder)
  return 'cmd' in start
    ? startServer(source, exportPath(path), start.cmd, path.length === 0 ? undefined : (line ?? start[RELEASE_CMD]))
    : { source, start }
}

function chooseSite(folder: Folder): ChosenStart {
  if (folder.has('index.html')) return { source: 'index.html', start: { static: '.' } }
  const [, ...lines] = SUGGESTIONS.find(([name]) => folder.has(name)) ?? ['', 'cmd: ./server --port $PORT']
  throw folderError(
    [
      'This folder has no Procfile with a web line, no package.json with a start or build script, and no index.html.',
      'Waiter also knows Python, PHP, Go, Rust, Ruby and Java (pom.xml, build.gradle, a .jar or Tomcat), and found no server of these.',
      `Say how to run it in ${APP_FILE}, for example:`,
      ...lines.map(line => `  ${line}`),
      'A server must listen on the port in $PORT.',
    ].join('\n'),
  )
}

function requireIndex(folder: Folder, directory: string): void {
  const index = directory === '.' ? 'index.html' : `${directory}/index.html`
  if (folder.has(index)) return
  throw folderError(
    `The static site has no ${index}, and no build makes it. If .gitignore leaves it out, write !${directory} in .waiterignore.`,
  )
}

/** A `release` line in `cmd` may run within a start. */
const SLOW_START = { 'grace-period-secs': 120 }

function chooseDefaults(start: Start, manifest: JsonObject | undefined): JsonObject {
  const common = { 'termination-grace-period-secs': 30 }
  // A project with a build is usually a framework, whose server needs more memory.
  const mem = manifest !== undefined && scriptOf(manifest, 'build') !== undefined ? 1024 : 512
  if ('static' in start)
    return { 'concurrency-level': 200, cpus: 0.1, mem: manifest === undefined ? 256 : mem, ...common }
  // Other servers often have only a few workers, so further requests should start further instances.
  if (manifest === undefined) return { 'concurrency-level': 20, cpus: 0.5, mem, ...common }
  return { 'concurrency-level': 80, cpus: 0.5, mem, ...common, env: { NODE_ENV: 'production' } }
}
