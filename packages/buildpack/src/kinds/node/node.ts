import { posix } from 'node:path'
import { quoteWord } from '@waiter/base'
import { isMap, type JsonObject } from '@waiter/documents'
import { APP_FILE } from '../../app-file.ts'
import { BUILT_SERVER, linkServer, requireServer } from '../../providers/made-by-build.ts'
import { type Finding, joinSteps, type Source } from '../../providers/provider.ts'
import { listOf, mapAt, parseMember } from '../../providers/toml.ts'
import { dependsOn, type FoundFramework, findFramework, type NodePackage } from './frameworks.ts'
import { chooseNodeStart, chooseOutputDirectory, composeBuildScript, scriptOf } from './project.ts'
import { chooseNodeTools, type NodeTools, usesBun } from './tools.ts'
import { chooseNodeVersion } from './version.ts'
import { listSiblings } from './workspace.ts'

/** How one package runs. */
interface Run extends Omit<Finding, 'source'> {
  /** The name of the script that builds it. */
  readonly script?: string | undefined
}

const SERVER_LIBRARY =
  /^(?:express|fastify|koa|hono|elysia|polka|restify|h3|socket\.io|ws|@hapi\/hapi|@nestjs\/core|@apollo\/server|graphql-yoga)$/
/** These serve a site while it is edited, on ports of their own. */
const SITE_PREVIEWS = ['browser-sync', 'lite-server', 'live-server', 'webpack-dev-server', 'gulp-connect']
const ENTRIES = ['', 'src/'].flatMap(directory => ['server', 'index', 'app', 'main'].map(name => directory + name))
const LISTENS = /\.listen\(|\bserve\(/
/** Matches a command that starts in a workspace. */
const ENTERS = /(?:^|; )cd /
const START_SCRIPTS = ['start:prod', 'prod', 'production', 'serve', 'server']
const LOCAL_PROGRAMS = '$PWD/node_modules/.bin:'
/** A framework's bundler needs more than its server. */
const FRAMEWORK_BUILD_MEM = 2048
const STANDALONE = '.next/standalone'
const SERVER_DIRECTORY = /(?:^|[/-])(?:server|backend|api)$/
const WORKSPACES_MAX = 200

/** Recognises a folder with a `package.json`. */
export function findNode(source: Source): (Finding & Pick<NodeTools, 'leftovers'>) | undefined {
  const { manifest } = source
  if (manifest === undefined) return undefined
  const tools = chooseNodeTools(source, manifest)
  const version = chooseNodeVersion(source)
  const own = findRun({ ...source, manifest }, tools, usesBun(source))
  const isSettled =
    source.line === undefined ? own.start !== undefined && own.isTentative !== true : !ENTERS.test(source.line)
  const { script, ...run } = (isSettled ? undefined : findWorkspace(source, tools, own)) ?? own
  const hasOwnBuild = script !== undefined && (source.line === undefined || script === 'build')
  return {
    ...version,
    ...run,
    source: 'package.json',
    build: joinSteps(
      tools.install,
      hasOwnBuild ? composeBuildScript(manifest, tools.program, script) : run.build,
      hasOwnBuild && completeStandalone(`${source.line} ${scriptOf(manifest, 'start')}`),
    ),
    path: [...(run.path ?? []), ...tools.path, ...(version.path ?? [])],
    runtime: tools.runtime,
    localDependencies: Object.values(mapAt(manifest, 'dependencies')).flatMap(
      version => /^(?:file:|link:|(?=\.\.))(.+)/.exec(String(version))?.[1] ?? [],
    ),
    siblings: listSiblings(source),
    leftovers: tools.leftovers,
  }
}

/** The standalone server of Next.js answers 404 for its scripts and public files, unless they are copied beside it. */
function completeStandalone(commands: string): string | undefined {
  if (!commands.includes(`${STANDALONE}/server.js`)) return undefined
  const copy = (path: string): string =>
    `{ [ -e ${STANDALONE}/${path} ] || [ ! -e ${path} ] || cp -R ${path} ${STANDALONE}/${path}; }`
  return joinSteps(copy('.next/static'), copy('public'))
}

function findRun(found: NodePackage, { starter }: NodeTools, isBun: boolean): Run {
  const { manifest } = found
  const script = scriptOf(manifest, 'build') === undefined ? undefined : 'build'
  const framework = findFramework(found)
  const cmd = chooseNodeStart(manifest, found, framework !== undefined)?.replace(/^npm (?:run )?/, (all: string) =>
    starter === 'npm' ? all : `${starter} run `,
  )
  if (cmd !== undefined && !isReplaced(scriptOf(manifest, 'start'), framework))
    return { name: 'Node', start: { cmd }, script, doubt: doubtStart(found) }
  if (framework !== undefined) {
    const { product, ...named } = framework
    if ('advice' in product) return { ...named, ...product, isTentative: true }
    if ('static' in product) return { ...named, start: product }
    const { cmd, file } = product
    const rest = file === undefined ? { path: [LOCAL_PROGRAMS] } : { afterBuild: requireServer(file) }
    return { ...named, start: { cmd }, buildMem: FRAMEWORK_BUILD_MEM, ...rest }
  }
  const server = findServer(found, starter, isBun)
  if (server !== undefined) return { name: 'Node', script, ...server }
  if (script === undefined) return { name: 'Node' }
  return {
    name: 'Node',
    script,
    start: { static: chooseOutputDirectory(manifest, found) },
    isTentative: true,
    notes: ['Waiter does not know what the build script makes. It looks for a site when the build has ended.'],
  }
}

/** Nuxt's `start` may be its development server, and `next start` refuses to serve an export. */
function isReplaced(start: string | undefined, framework: FoundFramework | undefined): boolean {
  if (framework === undefined) return false
  return /^nux[ti](?: dev)?$/.test(start ?? '') || ('static' in framework.product && start === 'next start')
}

/** A `start` script may reach a development server through other scripts, so the dependencies only suggest one. */
function doubtStart(found: NodePackage): string | undefined {
  const { manifest, has, read } = found
  const preview = SITE_PREVIEWS.find(name => dependsOn(manifest, new RegExp(`^${name}$`)))
  const hasBuild = scriptOf(manifest, 'build') !== undefined
  const files = (scriptOf(manifest, 'start') ?? '').split(/\s+/).map(word => read(posix.normalize(word)))
  const isServer = dependsOn(manifest, SERVER_LIBRARY) || files.some(text => LISTENS.test(text))
  if (preview === undefined || isServer || findFramework(found) !== undefined || !(hasBuild || has('index.html')))
    return undefined
  const directory = hasBuild ? chooseOutputDirectory(manifest, found) : '.'
  return `The start script seems to run ${preview}, a server for development. To serve the site without it, write in ${APP_FILE}:\n  static: ${directory}`
}

/** Finds the server of a package without a `start` script and without a framework. */
function findServer(found: NodePackage, starter: string, isBun: boolean): Omit<Run, 'name'> | undefined {
  const { manifest, has, read } = found
  const hasBuild = scriptOf(manifest, 'build') !== undefined
  const hasLibrary = dependsOn(manifest, SERVER_LIBRARY, ['dependencies'])
  if (has('index.html') && (hasBuild || !hasLibrary)) return undefined
  const named = [manifest['main'], manifest['module']].flatMap(path =>
    typeof path === 'string' ? posix.normalize(path) : [],
  )
  if (hasBuild && !hasLibrary) return undefined
  const script = START_SCRIPTS.find(name => /^(?:\w+=\S+ )*(?:node|bun|tsx) /.test(scriptOf(manifest, name) ?? ''))
  if (script !== undefined) return { start: { cmd: `${starter} run ${script}` }, isTentative: hasBuild }
  const endings = isBun ? ['js', 'mjs', 'cjs', 'ts', 'tsx'] : ['js', 'mjs', 'cjs']
  const entries = [...named, ...ENTRIES.flatMap(name => endings.map(ending => `${name}.${ending}`)), 'bin/www']
  const entry = entries.find(
    path => LISTENS.test(read(path)) || (isBun && hasLibrary && /^export default/m.test(read(path))),
  )
  if (hasBuild && (entry === undefined || entry.includes('src/')))
    return { start: { cmd: `node ${BUILT_SERVER}` }, afterBuild: linkServer(named[0]), isTentative: true }
  const program = starter === 'bun' ? 'bun' : 'node'
  return entry === undefined ? undefined : { start: { cmd: `${program} ${quoteWord(entry)}` }, isTentative: hasBuild }
}

/** Chooses the only workspace with a server, or else the only one with a site. */
function findWorkspace(source: Source, tools: NodeTools, top: Run): Run | undefined {
  const workspaces = listWorkspaces(source)
  const members = workspaces.flatMap(([directory, manifest]) => {
    const has = (path: string): boolean => source.has(`${directory}/${path}`)
    const run = findRun({ manifest, has, read: path => source.read(`${directory}/${path}`) }, tools, usesBun(source))
    const isLibrary = run.isTentative === true && (run.start === undefined || !('cmd' in run.start))
    return run.start === undefined || isLibrary
      ? []
      : [{ ...moveInto(directory, run), isBuilt: run.script !== undefined }]
  })
  const servers = members.filter(({ start }) => start !== undefined && 'cmd' in start)
  const [first, second] = servers.length > 0 ? servers : members
  if (first === undefined) return undefined
  const build = top.script === undefined && members.some(({ isBuilt }) => isBuilt) ? tools.buildAll : undefined
  const { isBuilt: _, ...run } = first
  if (second === undefined) return { ...run, script: top.script, build, isTentative: true }
  const lines = members.flatMap(({ start }) => Object.entries(start ?? {}).map(([key, value]) => `${key}: ${value}`))
  const [unknown = 'DIRECTORY'] = workspaces.find(([directory]) => SERVER_DIRECTORY.test(directory)) ?? []
  const own = servers.length > 0 ? [] : [`cmd: cd ${quoteWord(unknown)} && node FILE  # if you mean a server`]
  const advice = ['Several workspaces could run. Choose one of these lines.', ...lines, ...own]
  // The top's own build may still make one site of them.
  return { ...top, build, advice, notes: [advice.join('\n  ')], isTentative: true }
}

function moveInto(directory: string, { start, afterBuild, doubt: _, ...run }: Run): Run {
  if (start === undefined || 'dockerfile' in start) return run
  if ('static' in start) return { ...run, start: { static: `${directory}/${start.static}` } }
  const enter = `cd ${quoteWord(directory)}`
  const programs = run.path === undefined ? '' : 'PATH="$PWD/node_modules/.bin:$OLDPWD/node_modules/.bin:$PATH" '
  return {
    ...run,
    path: [],
    start: { cmd: `${enter} && ${programs}${start.cmd}` },
    afterBuild: afterBuild && `${enter} || exit\n${afterBuild}`,
  }
}

/** Lists the workspaces of `package.json` or `pnpm-workspace.yaml`, each with its directory and its manifest. */
function listWorkspaces(source: Source): readonly (readonly [string, JsonObject])[] {
  const { workspaces } = source.manifest ?? {}
  const block = /^packages:((?:\n(?:[\s#-].*)?)*)/m.exec(source.read('pnpm-workspace.yaml').replaceAll('\r', ''))?.[1]
  const patterns = [
    ...listOf(isMap(workspaces) ? workspaces['packages'] : workspaces).map(String),
    ...[...(block ?? '').matchAll(/^\s*-\s*["']?([^"'\s]+)/gm)].map(([, pattern]) => pattern!),
  ].map(pattern => pattern.replace(/^\.\/|\/$/g, ''))
  const matches = (directory: string, sign: string): boolean =>
    patterns.some(one => one.startsWith('!') === (sign === '!') && posix.matchesGlob(directory, one.slice(sign.length)))
  return source.paths
    .filter(path => path.endsWith('/package.json'))
    .map(path => posix.dirname(path))
    .filter(directory => matches(directory, '') && !matches(directory, '!'))
    .slice(0, WORKSPACES_MAX)
    .map(directory => [directory, parseMember(source.read(`${directory}/package.json`))])
}
