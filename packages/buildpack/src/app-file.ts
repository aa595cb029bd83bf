import { posix } from 'node:path'
import { printable } from '@waiter/base'
import {
  checkDocument,
  type DocumentFile,
  type DocumentProblem,
  explainName,
  type JsonObject,
  readMaps,
  renderPlace,
  renderYaml,
  type WrittenMap,
} from '@waiter/documents'
import { checkTokenName, createServicesConfig, isEnvName } from '@waiter/services'
import { folderError } from './errors.ts'

export const APP_FILE = 'waiter-app.yaml'
export const APP_FILES: readonly string[] = [APP_FILE, 'waiter-app.yml']

/** The settings in a folder's `waiter-app.yaml`. */
export interface AppFile {
  readonly token?: string | undefined
  readonly cmd?: string | undefined
  /** The build command. False turns the detected build off. */
  readonly build?: string | false | undefined
  /** The build's memory limit in MiB, if it is not `mem`. */
  readonly buildMem?: number | undefined
  /** The names of the secrets that the build gets. */
  readonly buildSecrets?: readonly string[] | undefined
  /** The directory to serve as a static site, relative to the folder. */
  readonly static?: string | undefined
  /** The path of the Dockerfile, relative to the folder. False means that the folder's Dockerfile is not used. */
  readonly dockerfile?: string | false | undefined
  /** The findings that must not stop a deployment: `DEBUG`, the variable of a secret key, or the path of a private key. */
  readonly skipChecks?: readonly string[] | undefined
  /** All other keys, which go into the token as they are. */
  readonly keys: JsonObject
}

const EXPECTED = 'write one map of settings, such as `cmd: ./server --port $PORT`'
/** YAML 1.1 reads these words as false, and no program has such a name. */
const NO_BUILD = /^(?:no|off|)$/i
const PROBLEMS_SHOWN_MAX = 20

/** @throws WaiterError that lists the problems with their lines */
export function parseAppFile(file: DocumentFile): AppFile {
  const { maps, problems: syntax } = readMaps(file, EXPECTED)
  const [map, second] = maps
  const problems = [
    ...syntax,
    ...(map === undefined ? [] : findProblems(map)),
    ...(second === undefined ? [] : [{ ...second.placeOf([]), message: EXPECTED }]),
  ]
  if (problems.length > 0) {
    const shown = problems.toSorted((a, b) => a.line - b.line).slice(0, PROBLEMS_SHOWN_MAX)
    throw folderError(shown.map(one => printable(`${renderPlace(one)}: ${one.message}`)).join('\n'))
  }
  const {
    token,
    cmd,
    build,
    'build-mem': buildMem,
    'build-secrets': buildSecrets,
    static: directory,
    dockerfile,
    'skip-checks': skipChecks,
    ...keys
  } = (map?.value ?? {}) as JsonObject
  return {
    token: token as string | undefined,
    cmd: cmd as string | undefined,
    build: typeof build === 'string' && !NO_BUILD.test(build.trim()) ? build : build === undefined ? undefined : false,
    buildMem: buildMem as number | undefined,
    buildSecrets: buildSecrets as readonly string[] | undefined,
    static: typeof directory === 'string' ? posix.normalize(`${directory}/`).slice(0, -1) : undefined,
    dockerfile: dockerfile as string | false | undefined,
    skipChecks: skipChecks as readonly string[] | undefined,
    keys,
  }
}

function findProblems(map: WrittenMap): readonly DocumentProblem[] {
  const {
    token,
    build,
    'build-mem': buildMem,
    'build-secrets': secrets,
    static: directory,
    dockerfile,
    'skip-checks': skipChecks = [],
    release,
    ...body
  } = map.value
  const problems = [...checkDocument({ ...map, token: '', body })]
  const refuse = (key: string, message: string): void =>
    void problems.push({ ...map.placeOf([key]), message: `${key}: ${message}` })
  if (typeof token === 'string') {
    const checked = checkTokenName(token, createServicesConfig())
    if (!checked.ok) refuse('token', explainName(checked.error))
  } else if (token !== undefined) refuse('token', 'the name must be text; put it in quotes')
  if (build !== undefined && build !== null && build !== false && typeof build !== 'string')
    refuse('build', 'write one shell command, or false for no build; join several commands with &&')
  if (buildMem !== undefined && !(typeof buildMem === 'number' && buildMem > 0))
    refuse('build-mem', 'write a number of MiB, such as 2048')
  if (!isNameList(secrets)) refuse('build-secrets', 'list names of secrets without their values, such as [NPM_TOKEN]')
  if (!(Array.isArray(skipChecks) && skipChecks.every(name => typeof name === 'string')))
    refuse('skip-checks', 'list the names that waiter deploy has printed, such as [JWT_SECRET]')
  if (release !== undefined) refuse('release', 'waiter deploy writes this itself; leave it out')
  if (dockerfile !== undefined && dockerfile !== false) {
    if (!isInnerPath(dockerfile))
      refuse('dockerfile', 'name a file inside the folder, such as Dockerfile, or write false')
    const other = ['build', 'static', 'image'].find(key => map.value[key] !== undefined)
    if (other !== undefined) refuse('dockerfile', `write either dockerfile or ${other}, not both`)
  }
  if (directory === undefined) return problems
  if (!isInnerPath(directory))
    refuse('static', 'name a directory inside the folder, such as dist, or . for the folder itself')
  if (body['cmd'] !== undefined) refuse('static', 'write either static or cmd, not both')
  return problems
}

function isNameList(names: unknown = []): boolean {
  return Array.isArray(names) && names.every(name => typeof name === 'string' && isEnvName(name))
}

function isInnerPath(path: unknown): boolean {
  return typeof path === 'string' && path !== '' && !/^\/|(?:^|\/)\.\.(?:\/|$)/.test(path)
}

/** Renders the file for `waiter deploy --init`. */
export function renderAppFile(settings: JsonObject): string {
  return [
    '# Settings for `waiter deploy`. Any key of a token may be added, for example:',
    '#   hosts: [example.com]',
    '#   data-directory: true',
    renderYaml(settings),
    '',
  ].join('\n')
}

/** Returns the lines that let a deployment go on despite some findings. @param names includes those that the file has */
export function adviseSkip(names: readonly string[]): string {
  return `If a finding is wrong, name it in ${APP_FILE}:\n  skip-checks: [${names.join(', ')}]`
}
