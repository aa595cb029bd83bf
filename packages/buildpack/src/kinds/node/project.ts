import { quoteWord } from '@waiter/base'
import { isMap, type JsonObject } from '@waiter/documents'
import type { Folder } from '../../providers/folder.ts'

interface PackageManager {
  readonly name: string
  /** The package that has the program, unless it is npm. */
  readonly fetched?: string
  /** Returns the command that installs the dependencies. */
  install(program: string): string
}

export const NPM_CI = 'npm ci --include=dev --no-audit --no-fund'
const YARN_REGISTRY = 'https://registry.yarnpkg.com'
/** A shell expression for the registry that npm uses on the host, without a final slash. */
const NPM_REGISTRY = "$(npm config get registry | sed 's,/$,,')"
const DEPENDENCY_KEYS = ['dependencies', 'devDependencies', 'optionalDependencies', 'workspaces']
const INSTALL_SCRIPTS = ['preinstall', 'install', 'postinstall', 'prepare']

/** Matches the development servers of tools that build static sites. They ignore `$PORT`, or serve unbuilt sources. */
const DEVELOPMENT_SERVER =
  /(?:^|\s)(?:vite(?: dev| serve| preview)?(?= -|$)|(?:react-scripts|craco|react-app-rewired|docusaurus) start|(?:ng|vue-cli-service|webpack) serve|webpack-dev-server|(?:astro|vitepress) (?:dev|preview)|gatsby develop|parcel (?!build)|(?:@11ty\/)?eleventy .*--serve)/

const CREATE_REACT_APP = /\b(?:react-scripts|craco|react-app-rewired) build/
/** The build tools that do not write to `dist`. */
const OUTPUT_DIRECTORIES: readonly (readonly [tool: RegExp, directory: string])[] = [
  [CREATE_REACT_APP, 'build'],
  [/\bdocusaurus build/, 'build'],
  [/\bgatsby build/, 'public'],
  [/\beleventy\b/, '_site'],
  [/\bnext build/, 'out'],
]

export function scriptOf(manifest: JsonObject, name: string): string | undefined {
  const { scripts } = manifest
  const script = isMap(scripts) ? scripts[name] : undefined
  return typeof script === 'string' && script.trim() !== '' ? script.trim() : undefined
}

/** Returns false for a package for which an installation would do nothing. */
export function needsInstall(manifest: JsonObject): boolean {
  return (
    DEPENDENCY_KEYS.some(key => Object.keys(manifest[key] ?? {}).length > 0) ||
    INSTALL_SCRIPTS.some(name => scriptOf(manifest, name) !== undefined)
  )
}

/** Whether npm runs a script of the package itself when it installs the dependencies. */
export function runsAtInstall(manifest: JsonObject): boolean {
  const names = [...INSTALL_SCRIPTS, 'prepublish', 'preprepare', 'postprepare', 'dependencies']
  return names.some(name => scriptOf(manifest, name) !== undefined)
}

/** Returns the command that installs the dependencies and runs the `build` script, or undefined if neither is needed. */
export function chooseNodeBuild(manifest: JsonObject, folder: Folder): string | undefined {
  const { name, fetched, install } = choosePackageManager(manifest, folder)
  const program =
    fetched === undefined ? name : `npx --yes ${fetched.startsWith(name) ? fetched : `--package ${fetched} ${name}`}`
  const steps = [needsInstall(manifest) && install(program), composeBuildScript(manifest, program, 'build')]
  return steps.filter(Boolean).join(' && ') || undefined
}

/** Returns the command that runs a script of the build, if the package has it. */
export function composeBuildScript(manifest: JsonObject, program: string, name: string): string | undefined {
  const script = scriptOf(manifest, name)
  // Builds have `CI=true`, with which Create React App treats every warning as an error.
  return script && `${CREATE_REACT_APP.test(script) ? 'CI=false ' : ''}${program} run ${quoteWord(name)}`
}

/**
 * Chooses the package manager by the lock file. Hosts need only npm, which fetches the others. Each installs the
 * development dependencies also with `NODE_ENV=production`, because builds need them.
 */
export function choosePackageManager(
  { packageManager }: { readonly packageManager?: unknown },
  folder: Folder,
): PackageManager {
  const [, named, version] = /^(npm|pnpm|yarn)@(\d+\.\d+\.\d+)/.exec(String(packageManager)) ?? []
  const hasNpmLock = folder.has('package-lock.json') || folder.has('npm-shrinkwrap.json')
  const uses = (name: string, lock: string): boolean => (named ? named === name : !hasNpmLock && folder.has(lock))
  if (uses('pnpm', 'pnpm-lock.yaml')) {
    const fetched = `pnpm@${version ?? choosePnpmMajor(folder)}`
    return { name: 'pnpm', fetched, install: program => `${program} install --no-prod` }
  }
  if (uses('yarn', 'yarn.lock')) return chooseYarn(version, folder)
  const install = 'npm install --include=dev --no-audit --no-fund'
  // `npm ci` refuses a lock file that lacks a package. `npm install` adds the package and keeps all locked versions.
  return {
    name: 'npm',
    install: () => (hasNpmLock ? `${NPM_CI} || ${install}` : install),
  }
}

/** Points Yarn to npm's registry, which may be a mirror. Yarn's own default is another name for the public registry. */
function chooseYarn(version: string | undefined, folder: Folder): PackageManager {
  const read = (path: string): string => (folder.has(path) ? folder.read(path) : '')
  const lock = read('yarn.lock')
  if (version?.startsWith('1.') ?? !/^__metadata:/m.test(lock)) {
    const relocate = `sed -i "s#${YARN_REGISTRY}#${NPM_REGISTRY}#" yarn.lock && `
    return {
      name: 'yarn',
      fetched: 'yarn@1',
      install: program => `${lock.includes(YARN_REGISTRY) ? relocate : ''}${program} install --production=false`,
    }
  }
  const registry = /^npmRegistryServer:/m.test(read('.yarnrc.yml')) ? '' : ` YARN_NPM_REGISTRY_SERVER="${NPM_REGISTRY}"`
  // Without `node_modules`, only commands that Yarn starts would find the dependencies.
  return {
    name: 'yarn',
    fetched: `@yarnpkg/cli-dist@${version ?? 4}`,
    install: program => `export YARN_ENABLE_TELEMETRY=0 YARN_NODE_LINKER=node-modules${registry} && ${program} install`,
  }
}

function choosePnpmMajor(folder: Folder): number {
  const read = (path: string): string => (folder.has(path) ? folder.read(path) : '')
  const lock = read('pnpm-lock.yaml')
  const format = /^lockfileVersion: '?(\d+)/m.exec(lock)?.[1]
  if (format === '5' || format === '6') return Number(format) + 2
  // Versions 9 and 10 share a format, and 10 skips install scripts. So a project gets 10 only if it shows signs of that.
  const hasSigns =
    /^(?!packages:|catalogs?:)\w+:/m.test(read('pnpm-workspace.yaml')) ||
    /ignoredBuiltDependencies/.test(read('package.json')) ||
    /Checksum: sha256-|^ +hash: [0-9a-f]{64}/m.test(lock)
  return hasSigns ? 10 : 9
}

const SETS_PORT = /^(?:cross-env )?((?:\w+=[\w./:-]* )*)PORT=\d+ ((?:\w+=[\w./:-]* )*)/

/** Returns the command that starts the package's server, or undefined if the package has none for production. */
export function chooseNodeStart(manifest: JsonObject, folder: Folder, isBuilt = false): string | undefined {
  const hasBuild = isBuilt || scriptOf(manifest, 'build') !== undefined
  // Without a `start` script, `npm start` runs `server.js`. A package with only `build` is a static site all the same.
  const start = scriptOf(manifest, 'start') ?? (!hasBuild && folder.has('server.js') ? 'node server.js' : undefined)
  if (start === undefined) return undefined
  if (hasBuild) {
    if (isDevelopmentServer(manifest, start)) return undefined
    // `nest start` would compile the application again at every start.
    if (start === 'nest start' && scriptOf(manifest, 'start:prod') !== undefined) return 'npm run start:prod'
    if (start === 'next dev' || start === 'next') return 'node_modules/.bin/next start'
  }
  // A port in the script would override `$PORT`, and so limit the token to one instance without tags.
  const [setsPort = '', before = '', after = ''] = SETS_PORT.exec(start) ?? []
  const plain = start.slice(setsPort.length).replace(/^nodemon (?=[\w./-]+\.[cm]?js$)/, 'node ')
  // A plain Node command runs without npm, which would add its own start and memory to every instance.
  if (scriptOf(manifest, 'prestart') !== undefined || !/^node [\w ./=@:-]+$/.test(plain)) return 'npm start'
  // Node refuses to start if the file of `--env-file` is missing, and `.env` files are not uploaded.
  return (before + after + plain).replaceAll(/ --env-file[= ](?:\.\/)?(\S+)/g, (flag, path) =>
    folder.has(path) ? flag : '',
  )
}

function isDevelopmentServer(manifest: JsonObject, start: string): boolean {
  const [, alias] = /^(?:npm run|yarn(?: run)?|pnpm(?: run)?) ([\w:-]+)$/.exec(start) ?? []
  return DEVELOPMENT_SERVER.test((alias && scriptOf(manifest, alias)) || start)
}

/** Returns the directory in which the `build` script leaves a static site. */
export function chooseOutputDirectory(manifest: JsonObject, folder: Folder): string {
  const build = scriptOf(manifest, 'build') ?? ''
  if (/\bng build/.test(build) && folder.has('angular.json')) return findAngularOutput(folder.read('angular.json'))
  return OUTPUT_DIRECTORIES.find(([tool]) => tool.test(build))?.[1] ?? 'dist'
}

/** Returns the `base` of a Vite configuration if the site expects to be served elsewhere than at `/`. */
export function findViteBase(folder: Folder): string | undefined {
  const name = ['js', 'mjs', 'ts', 'mts'].map(ending => `vite.config.${ending}`).find(path => folder.has(path))
  return name && /^\s*base:\s*["']((?:https?:\/)?\/[^"'\n]+)["']/m.exec(folder.read(name))?.[1]
}

/** Searches the text, because `angular.json` may contain comments. */
function findAngularOutput(text: string): string {
  const project = /"projects"\s*:\s*\{\s*"([^"]+)"/.exec(text)?.[1] ?? ''
  const base = /"outputPath"\s*:\s*"([^"]+)"/.exec(text)?.[1] ?? `dist/${project}`
  return /"builder"\s*:\s*"[^"]+:application"/.test(text) ? `${base}/browser` : base
}
