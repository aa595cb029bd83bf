import { APP_FILE } from '../app-file.ts'
import { folderError } from '../errors.ts'
import { findExecutable } from '../kinds/executable.ts'
import { findOtherLanguage, PROVIDERS } from '../kinds/kinds.ts'
import { findNode } from '../kinds/node/node.ts'
import { reuseNodeModules } from '../kinds/node/npm-reuse.ts'
import { chooseNodeVersion } from '../kinds/node/version.ts'
import { APACHE_LAUNCHER } from '../kinds/php/apache-launcher.ts'
import { findPhp } from '../kinds/php/php.ts'
import { findDjangoDirectory } from '../kinds/python/django.ts'
import { FIND_RUSTUP } from '../kinds/rust.ts'
import { exportPath, type Found, type Plan, type Project, planDeployment, planDockerfile } from '../plan.ts'
import { BUILT_SERVER, requireSite } from '../providers/made-by-build.ts'
import { type Finding, joinSteps, type Source } from '../providers/provider.ts'
import { adviseOuterFolder } from './outer-folder.ts'

const RUNTIME = /^(?:exec\s+)?(php|java|ruby|bundle|dotnet|deno|bun)\s/

/**
 * Chooses how to build and run a folder by what it depends on. The settings and a Procfile win over the providers.
 *
 * @throws WaiterError that says which lines to write, if the folder is not recognised
 */
export function detectPlan(project: Project, source: Source): Plan {
  const { file } = project
  if (project.dockerfile !== undefined) return planDockerfile(project.dockerfile)
  const isGiven = source.line !== undefined || file.static !== undefined
  const node = findNode(source)
  const other = isNodeProject(source, node) ? undefined : findOther(source, node, file.static !== undefined)
  const main = other ?? node
  if (!isGiven && main?.start === undefined && main?.advice !== undefined) throw refuse(main)
  const findings = [node ?? findBareNode(source), other].filter(one => one !== undefined)
  const start = file.static === undefined ? (isGiven ? undefined : main?.start) : { static: file.static }
  const site = start !== undefined && 'static' in start ? start.static : undefined
  const build = composeBuild(findings, site, [node?.leftovers, other && '.venv'])
  const path = findings.toReversed().flatMap(one => one.path ?? [])
  const djangoDirectory = findDjangoDirectory(source)
  const found = { name: main?.name, source: main?.source, start, build, path, djangoDirectory }
  const base = planDeployment(project, found)
  if (file.build === undefined) requireBuildable(project, source, findings, found)
  const isOverruled = other === undefined ? isGiven : file.build !== undefined
  const { notes = [], doubt } = (isOverruled ? undefined : main) ?? {}
  const { defaults, serverNotes = [] } = main ?? {}
  const check = site === undefined ? chooseServerCheck(base, main, isGiven) : requireSite(source, site, !isGiven)
  return {
    ...base,
    script: base.build && composeScript(reuseNodeModules(base.build, source), findings, path, check),
    defaults: { ...base.defaults, ...defaults },
    buildMem: main?.buildMem,
    files: Object.assign({}, ...findings.map(({ files }) => files)),
    runtimes: file.build === undefined ? findings.flatMap(({ runtime, build }) => (build && runtime) ?? []) : [],
    buildAdvice: file.build === undefined ? findings.flatMap(({ buildAdvice }) => buildAdvice ?? []) : [],
    ...(base.build === undefined && file.keys['image'] === undefined && requireRuntime(source)),
    doubt,
    notes: [...notes.concat(doubt ?? [], serverNotes), ...base.notes],
  }
}

/** A command may call Node although the folder has no `package.json`. */
function findBareNode(source: Source): Finding | undefined {
  return source.preferredNode === undefined
    ? undefined
    : { name: 'Node', source: APP_FILE, ...chooseNodeVersion(source) }
}

/** A plan without a build gets one that only looks for the runtime, so that a host without it stops the deployment. */
function requireRuntime({ line = '' }: Source): Pick<Plan, 'script' | 'runtimes'> | undefined {
  const runtime = RUNTIME.exec(line)?.[1]
  return runtime === undefined ? undefined : { script: `command -v ${runtime} || exit 127`, runtimes: [runtime] }
}

/** Refuses a detected build that needs files outside the folder, or would take a public package in place of the project's own. */
function requireBuildable(project: Project, source: Source, findings: readonly Finding[], found: Found): void {
  if (found.build === undefined) return
  for (const finding of findings) {
    if (finding.refusal !== undefined) throw folderError(finding.refusal)
    const advice = adviseOuterFolder(project, source, finding, found)
    if (advice === undefined) continue
    const condition = finding.siblings?.length
      ? 'If you have published those packages and want them from the registry'
      : 'If the build can do without them'
    throw folderError(`${advice}\n${condition}, write in this folder's ${APP_FILE}: build: ${found.build}`)
  }
}

/** Whether `package.json` describes the application, and not just the tools for a part of it. */
function isNodeProject(source: Source, node: Finding | undefined): boolean {
  if (source.line !== undefined || node?.start === undefined) return false
  if ('static' in node.start) return source.has('index.html')
  return node.isTentative !== true && !(source.has('manage.py') && node.name === 'Node' && !startsServer(source))
}

/** The `start` script of a Django project usually watches its style sheets. */
function startsServer({ read }: Source): boolean {
  return /"start"\s*:\s*"[^"]*\b(?:node|next|python3?|gunicorn)\b/.test(read('package.json'))
}

function findOther(source: Source, node: Finding | undefined, isSite: boolean): Finding | undefined {
  if (source.line?.includes(APACHE_LAUNCHER)) return findPhp(source)
  let advising: Finding | undefined
  for (const provider of PROVIDERS) {
    // The scripts of a project in another language, such as `gradlew`, are not its server.
    if (provider === findExecutable && advising !== undefined) break
    const found = provider(source)
    if (found === undefined || (isSite && !(found.start !== undefined && 'static' in found.start))) continue
    if (source.line !== undefined || (found.start !== undefined && provider !== findOtherLanguage)) return found
    // Beside a site, the files of another language may be mere tools.
    const isTool = found.hasAssets !== true && (node?.start !== undefined || source.has('index.html'))
    if (!isTool && (advising === undefined || provider === findOtherLanguage)) advising = found
  }
  return advising
}

/** A built site does not need its tools, which are usually a hundred times as large. */
function composeBuild(
  findings: readonly Finding[],
  site: string | undefined,
  tools: readonly (string | undefined)[],
): string | undefined {
  const steps = joinSteps(...findings.map(({ build }) => build))
  if (steps === undefined || site === undefined || site === '.') return steps
  return `${steps} && rm -rf ${tools.filter(Boolean).join(' ')}`
}

/** A command that the user has written needs no check, unless it is one that `--init` wrote, and relies on the link. */
function chooseServerCheck({ start }: Plan, main: Finding | undefined, isGiven: boolean): string | undefined {
  return !isGiven || ('cmd' in start && start.cmd.includes(BUILT_SERVER)) ? main?.afterBuild : undefined
}

function composeScript(build: string, findings: readonly Finding[], path: readonly string[], check?: string): string {
  // The user's own build may call Cargo for a crate in an inner folder.
  const steps = new Set([...findings.map(({ beforeBuild }) => beforeBuild), /\bcargo /.test(build) && FIND_RUSTUP])
  const before = [exportPath(path), ...[...steps].map(step => step && `${step}; `)]
  return before.filter(Boolean).join('') + (check === undefined ? build : `(${build}\n) || exit\n${check}`)
}

function refuse({ name, source, advice: [reason, ...lines] = [] }: Finding): Error {
  const found = `Found ${source} (${name}). ${reason}`
  if (lines.length === 0) return folderError(found)
  const text = [
    found,
    `Say how to run it in ${APP_FILE}, for example:`,
    ...lines.map(line => `  ${line}`),
    'A server must listen on the port in $PORT.',
  ]
  return folderError(text.join('\n'))
}
