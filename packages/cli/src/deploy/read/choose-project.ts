import { join } from 'node:path'
import { quoteWord, WaiterError } from '@waiter/base'
import { APP_FILE, choosePlan, deriveTokenName, type Plan } from '@waiter/buildpack'
import { BUILT_IMAGE } from '@waiter/services'
import type { CommandContext } from '../../context.ts'
import { cliError } from '../../errors.ts'
import type { DeployOptions } from '../deployment.ts'
import { addAccessFiles } from '../folder/access-files.ts'
import { describeLeftOut } from '../folder/left-out.ts'
import { openSource } from '../folder/open-source.ts'
import { type MayUseDockerfile, type ReadProject, readProject } from '../folder/read-project.ts'
import { findPlatformRefusal, openTarget } from '../target.ts'
import { adviseNewToken } from './advice.ts'

export interface ChosenProject {
  readonly token: string
  readonly project: ReadProject
  readonly plan: Plan
}

const WARNINGS_MAX = 10

/**
 * Reads a folder, and chooses how to run it. A Dockerfile that the settings do not ask for is used only if the cluster
 * can build it. Otherwise the folder is read as if it had none.
 */
export async function chooseProject(
  context: CommandContext,
  folder: string,
  options: DeployOptions,
): Promise<ChosenProject> {
  const { workingDirectory, system } = context.io
  const named = ({ file, folderName }: Pick<ReadProject, 'file' | 'folderName'>): string =>
    options.name ?? file.token ?? deriveTokenName(folderName)
  // `--init` and `--dry-run` also work without a cluster.
  const withoutCluster = <Value>(error: unknown, assumed: Value): Value => {
    if (error instanceof WaiterError && (options.init === true || options.dryRun === true)) return assumed
    throw error
  }
  let refusal: string | undefined
  const mayUse: MayUseDockerfile = async found => {
    const unknown = `The cluster did not say whether it can build one. To use it anyway, write the key dockerfile in ${APP_FILE}.`
    refusal = await askCluster(context, named(found), found.file).catch(error => withoutCluster(error, unknown))
    return refusal === undefined
  }
  const project = await readProject(workingDirectory, folder, mayUse, context.io)
  const token = named(project)
  const tell = (lines: readonly string[]): void => {
    for (const line of lines) context.io.err(`${token}: ${line}`)
  }
  if (options.init === true && project.appFileName !== undefined)
    throw cliError(
      'notDone',
      `There is already a file ${join(folder, project.appFileName)}. Edit it, or delete it first.`,
    )
  const source = openSource(project)
  const listNotes = (chosen: ReadProject['chosen']): readonly string[] => [
    ...project.nearMisses,
    ...[...source.warnings].slice(0, WARNINGS_MAX),
    ...describeLeftOut(chosen, options.dryRun === true),
  ]
  const planFolder = (): Plan => {
    try {
      return choosePlan(project, source)
    } catch (error) {
      // The lines that the error gives may not be all that the application needs.
      if (error instanceof WaiterError) tell(adviseNewToken(token, project, error.message))
      throw error
    }
  }
  try {
    const plan =
      refusal === undefined ? planFolder() : planWithoutDockerfile(planFolder, refusal, token, system.quotePath(folder))
    const { chosen, notes } = addAccessFiles(project, plan)
    const all = [...plan.notes, ...listNotes(chosen), ...notes]
    return { token, project: { ...project, chosen }, plan: { ...plan, notes: all } }
  } catch (error) {
    // The plan may have failed for lack of one of these files.
    tell(listNotes(project.chosen))
    throw error
  }
}

function planWithoutDockerfile(choose: () => Plan, refusal: string, token: string, quotedFolder: string): Plan {
  const note = `The Dockerfile is not used. ${refusal}`
  try {
    const plan = choose()
    // Few hosts have Apache, and no default image has it.
    const commands = plan.provider === 'PHP' ? listImageCommands(token, quotedFolder) : []
    return { ...plan, notes: [[note, ...commands].join('\n'), ...plan.notes] }
  } catch (error) {
    if (!(error instanceof WaiterError)) throw error
    const other = `Or run it without an image. ${error.message}`
    throw cliError('document', [note, ...listImageCommands(token, quotedFolder), other].join('\n'), error)
  }
}

function listImageCommands(token: string, quotedFolder: string): readonly string[] {
  const image = `REGISTRY/${token.toLowerCase()}:TAG`
  return [
    'With a registry that the cluster can reach, and a new tag for each version:',
    `  docker build --tag ${image} ${quotedFolder}`,
    `  docker push ${image}`,
    `  waiter deploy --image ${image} --name ${quoteWord(token)}`,
  ]
}

/** Returns the reason why the cluster cannot build a Dockerfile for the token. */
async function askCluster(
  context: CommandContext,
  token: string,
  { keys }: ReadProject['file'],
): Promise<string | undefined> {
  const target = await openTarget(context, token)
  const refusal = await findPlatformRefusal(target, { ...target.stored, ...keys, image: BUILT_IMAGE }, true)
  // Nothing has failed for the user, so the words before the reason are left out.
  return refusal?.message.replace(/^.*Validation failed for token:\n/, '')
}
