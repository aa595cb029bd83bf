import { join } from 'node:path'
import { APP_FILE, deriveTokenName, type Plan } from '@waiter/buildpack'
import { explainName, type JsonObject } from '@waiter/documents'
import {
  checkTokenName,
  commitOf,
  createServicesConfig,
  isTagName,
  type PreviousToken,
  TAG_RULE,
} from '@waiter/services'
import type { CommandContext } from '../../context.ts'
import { cliError } from '../../errors.ts'
import { explainUnknownCall } from '../../status/status-api.ts'
import type { DeployOptions, FolderSource, Source } from '../deployment.ts'
import { readGitCommit } from '../folder/git-commit.ts'
import type { ReadProject } from '../folder/read-project.ts'
import { parseImageName } from '../image-name.ts'
import type { TaggedCode } from '../keys/rule.ts'
import { type Report, reportPlan } from '../report.ts'
import type { Target } from '../target.ts'
import { chooseProject } from './choose-project.ts'
import { markRebuild, readFlagKeys } from './flag-keys.ts'

const ENV_FILES_SHOWN_MAX = 5
const FOR_PRODUCTION = /\bprod(?:uction)?\b[^/]*$/
const FOR_WORK = /\b(?:dev(?:elopment)?|test(?:ing)?)\b/
/** The names of these providers say no more than the file that was found. */
const UNNAMED = ['Node', 'Site', 'Command', 'Dockerfile']

/** Reads the flags, and the folder with its plan or the name of the image. */
export async function readSource(
  context: CommandContext,
  folder: string | undefined,
  options: DeployOptions,
  report: Report,
): Promise<Source> {
  const { name, tag, image } = options
  const checked = name === undefined ? undefined : checkTokenName(name, createServicesConfig())
  if (checked?.ok === false) throw cliError('usage', `--name: ${explainName(checked.error)}`)
  if (tag !== undefined && !isTagName(tag))
    throw cliError('usage', `--tag: ${JSON.stringify(tag)} is no tag. ${TAG_RULE}.`)
  if (tag === undefined && options.releaseStep === true)
    throw cliError('usage', '--release-step goes with --tag. Any other deployment runs its release step anyway.')
  if (image === undefined) return await readFolder(context, folder ?? '.', options, report)
  if (folder !== undefined)
    throw cliError('usage', `--image takes no folder. To name the token, write --name ${folder}.`)
  const parsed = parseImageName(image)
  const flagKeys = readFlagKeys(options)
  const token = name ?? deriveTokenName(parsed.name)
  Object.assign(report, { token, image })
  return { kind: 'image', token, image, fileKeys: {}, flagKeys }
}

/** Reads the version that a promotion deploys. */
export async function readTagged(
  { api, token, stored, tell }: Target,
  tag: string,
  report: Report,
): Promise<Source & TaggedCode> {
  report['cluster'] = api.cluster.name
  const { body, newer } = await api.planPromotion(token, tag).catch(explainUnknownCall(api, '/token-promotion'))
  if (newer !== undefined) tell(`These settings have changed since the trial, and stay as they are: ${newer}`)
  const tagged = body as JsonObject
  const commit = commitOf(tagged as PreviousToken)
  Object.assign(report, { commit, release: tagged['release'], image: tagged['image'] })
  return { kind: 'tag', token, tag, tagged, plannedFor: stored, commit, fileKeys: {}, flagKeys: {} }
}

async function readFolder(
  context: CommandContext,
  path: string,
  options: DeployOptions,
  report: Report,
): Promise<FolderSource> {
  const { io } = context
  const { token, project, plan } = await chooseProject(context, path, options)
  const fileKeys = project.file.keys
  const flagKeys = {
    ...readFlagKeys(options, !('dockerfile' in plan.start) && fileKeys['image'] === undefined),
    ...(options.rebuild === true && markRebuild(io, token, plan)),
  }
  report['token'] = token
  reportPlan(report, plan)
  io.err(describePlan(token, plan))
  const reminder = io.isInteractive && options.init !== true ? remindOfName(token, path, project) : []
  const notes = [...plan.notes, ...describeEnvFiles(token, path, project), ...reminder]
  const commit = await readGitCommit(project.directory, io.environment)
  const mayReplace = options.detect === true
  return { kind: 'folder', token, path, project, plan: { ...plan, notes }, fileKeys, flagKeys, commit, mayReplace }
}

/** Without this reminder, the next deployment would create a second token with the folder's name. */
function remindOfName(token: string, folder: string, { file, folderName, appFileName }: ReadProject): string[] {
  const usual = deriveTokenName(folderName)
  if (file.token !== undefined || token === usual) return []
  const path = join(folder, appFileName ?? APP_FILE)
  return [`Without --name, this folder's token is ${usual}. To keep the name, write in ${path}: token: ${token}`]
}

function describePlan(token: string, { source, start, build, provider }: Plan): string {
  return [
    `${token}: Found ${source}${UNNAMED.includes(provider) ? '' : ` (${provider})`}.`,
    ...(build === undefined ? [] : [`  build: ${build}`]),
    ...Object.entries(start).map(([key, value]) => `  ${key}: ${value}`),
  ].join('\n')
}

/** Offers a file for production first, and none that is meant for development or tests. */
function describeEnvFiles(token: string, folder: string, { chosen: { envFiles }, system }: ReadProject): string[] {
  if (envFiles.length === 0) return []
  const show = (path: string): string => system.quotePath(join(folder, path))
  const offered = envFiles.findLast(path => FOR_PRODUCTION.test(path)) ?? envFiles.find(path => !FOR_WORK.test(path))
  const lines = [
    `Not uploaded: ${envFiles.slice(0, ENV_FILES_SHOWN_MAX).map(show).join(', ')}. Write public values under env in ${APP_FILE}.`,
    `For secrets: waiter secrets import ${token} ${system.hasUnixShell ? '< ' : ''}${offered === undefined ? 'FILE' : show(offered)}`,
    `The build gets only the secrets that you list under build-secrets in ${APP_FILE}.`,
  ]
  return [lines.join('\n  ')]
}
