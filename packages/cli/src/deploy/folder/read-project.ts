import { existsSync, readdirSync, realpathSync, statSync } from 'node:fs'
import { basename, join, resolve } from 'node:path'
import { WaiterError } from '@waiter/base'
import type { System } from '@waiter/base/system'
import {
  APP_FILES,
  type AppFile,
  checkNames,
  DOCKERFILES,
  type Folder,
  needsInstall,
  type Project,
  parseAppFile,
} from '@waiter/buildpack'
import { type DocumentFile, isMap, type JsonObject, type JsonValue } from '@waiter/documents'
import { parseJsonText } from '../../documents/json-text.ts'
import { readTextFile } from '../../documents/read-text.ts'
import { cliError } from '../../errors.ts'
import { type Computer, WITHOUT_SETTINGS } from './ask-git.ts'
import { type ChosenFiles, chooseFiles } from './choose-files.ts'
import { DockerIgnore } from './docker-ignore.ts'

export interface ReadProject extends Project {
  readonly system: System
  readonly directory: string
  readonly folderName: string
  /** The name of the folder's `waiter-app.yaml`, if it has one. */
  readonly appFileName: string | undefined
  readonly chosen: ChosenFiles
  /** Warnings of files whose names are almost those that Waiter reads. */
  readonly nearMisses: readonly string[]
}

/** Lock files are the largest files that are read. */
export const TEXT_BYTES_MAX: number = 64 * 1024 * 1024

/** Decides whether to use a Dockerfile that the settings do not ask for. */
export type MayUseDockerfile = (found: Pick<ReadProject, 'file' | 'folderName'>) => Promise<boolean>

/** @param name the folder as the user wrote it */
export async function readProject(
  workingDirectory: string,
  name: string,
  mayUse: MayUseDockerfile = async () => true,
  computer: Computer = WITHOUT_SETTINGS,
): Promise<ReadProject> {
  try {
    const path = resolve(workingDirectory, name)
    if (!statSync(path, { throwIfNoEntry: false })?.isDirectory())
      throw cliError(
        'usage',
        `${name} is not a folder. Name the folder of the application, or an image with --image; --name names the token.`,
      )
    const folderName = basename(path)
    const found = await readFolder(realpathSync(path), name, file => mayUse({ file, folderName }), computer)
    const files = readdirSync(path, { withFileTypes: true }).flatMap(one =>
      one.isDirectory() || one.name === found.file.dockerfile ? [] : one.name,
    )
    const nearMisses = checkNames(files, one => existsSync(join(path, one)))
    return { ...found, system: computer.system, folderName, nearMisses }
  } catch (error) {
    if (error instanceof WaiterError) throw error
    throw unreadableFolder(error)
  }
}

export function unreadableFolder(cause: unknown): WaiterError {
  const advice = 'Make it readable, or list it in .waiterignore.'
  return cliError('document', `cannot read a part of the folder: ${(cause as Error).message}. ${advice}`, cause)
}

async function readFolder(
  directory: string,
  name: string,
  mayUse: (file: AppFile) => Promise<boolean>,
  computer: Computer,
): Promise<Omit<ReadProject, 'system' | 'folderName' | 'nearMisses'>> {
  const read = (path: string): string => {
    try {
      return readTextFile(join(directory, path), TEXT_BYTES_MAX)
    } catch (error) {
      throw cliError('document', `cannot read ${join(name, path)}: ${(error as Error).message}`, error)
    }
  }
  const open = (path: string) => ({ name: join(name, path), text: read(path) })
  const openFolder = ({ files }: ChosenFiles): Folder => ({
    has: path => files.has(path) || (computer.system.decomposesNames && files.has(path.normalize('NFD'))),
    read,
  })
  const exists = (path: string): boolean => existsSync(join(directory, path))
  const appFileName = APP_FILES.find(exists)
  const file: AppFile = appFileName === undefined ? { keys: {} } : parseAppFile(open(appFileName))
  if (appFileName !== undefined) await checkCronTimes(file, join(name, appFileName))
  const found = describesStart(file) ? undefined : DOCKERFILES.find(exists)
  const path = file.dockerfile ?? (found !== undefined && (await mayUse(file)) && found)
  if (path !== false) {
    const dockerfile = { path, text: read(path) }
    const ignoreFile = [`${path}.dockerignore`, '.containerignore', '.dockerignore'].find(exists)
    const ignored = ignoreFile === undefined ? undefined : parseIgnoreFile(open(ignoreFile))
    const chosen = chooseFiles(directory, [], ignored, computer)
    // With a Dockerfile, `cmd` is an ordinary key, which replaces the image's command.
    const keys = { ...file.keys, ...(file.cmd !== undefined && { cmd: file.cmd }) }
    const folder = openFolder(chosen)
    return { directory, appFileName, chosen, folder, file: { ...file, keys }, manifest: undefined, dockerfile }
  }
  const manifest = exists('package.json') ? await parseManifest(open('package.json')) : undefined
  // The build installs the packages for the server's machine. Without a build, the folder's own copies are needed.
  const isInstalled = manifest !== undefined && needsInstall(manifest) && file.build !== false
  const chosen = chooseFiles(directory, isInstalled ? ['node_modules'] : [], undefined, computer)
  const folder = openFolder(chosen)
  return { directory, appFileName, chosen, folder, file, manifest: folder.has('package.json') ? manifest : undefined }
}

/** Whether the settings say how to build or run the folder without a Dockerfile. */
function describesStart({ cmd, static: directory, build, keys }: AppFile): boolean {
  return [cmd, directory, build, keys['image']].some(value => value !== undefined)
}

function parseIgnoreFile({ name, text }: DocumentFile): DockerIgnore {
  try {
    return new DockerIgnore(text)
  } catch (error) {
    throw cliError('document', `${name}: a pattern has an invalid range in [ ]`, error)
  }
}

async function parseManifest(file: DocumentFile): Promise<JsonObject> {
  const manifest = (await parseJsonText(file, 'document', 'npm cannot read it either')) as JsonValue
  if (isMap(manifest)) return manifest
  throw cliError('document', `${file.name}: it must hold a JSON object`)
}

/** Refuses a bad expression or time zone before the upload and the build. `parseAppFile` checks only their form. */
async function checkCronTimes({ keys: { schedule } }: AppFile, fileName: string): Promise<void> {
  if (!Array.isArray(schedule)) return
  const { findCronProblems } = await import('@waiter/applications/schedule')
  const problems = findCronProblems(schedule, Date.now())
  if (problems.length > 0) throw cliError('document', problems.map(problem => `${fileName}: ${problem}`).join('\n'))
}
