import type { Test } from 'tap'
import { choosePlan, type KnownToken, makePlans } from '../../src/deploy/detect/choose-plan.ts'
import { openSource } from '../../src/deploy/detect/open-source.ts'
import type { Plan } from '../../src/deploy/plan.ts'
import { readProject } from '../../src/deploy/read-project.ts'
import { createFolder, type Files } from './folders.ts'

interface Circumstances extends Partial<KnownToken> {
  readonly detect?: boolean
}

/** Returns the plan that `waiter deploy` chooses for a folder, by default for a new token. */
export async function planFolder(
  directory: string,
  { stored = {}, members = [], detect = false }: Circumstances = {},
): Promise<Plan> {
  const project = await readProject(directory, '.')
  return choosePlan(makePlans(project, openSource(project)), { stored, members }, detect)
}

export function planFiles(t: Test, files: Files, circumstances?: Circumstances): Promise<Plan> {
  return planFolder(createFolder(t, files), circumstances)
}
