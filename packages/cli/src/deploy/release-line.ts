// A Procfile's `release` line becomes `release-cmd`. Tokens that cannot have that key, or have done without it so far,
// get the line as a part of `cmd`.
import { APP_FILE } from '../documents/app-file.ts'
import type { JsonObject } from '../documents/json-document.ts'
import { type Plan, RELEASE_CMD } from './plan.ts'
import { composeFor, type FolderTarget, findPlatformRefusal } from './publish.ts'

/** Returns the plan that suits the token, and suggests the key to a token that could have it. */
export async function settleReleaseLine(target: FolderTarget, stored: JsonObject): Promise<Plan> {
  const { plan, project, tell } = target
  const { withoutStep } = plan
  if (withoutStep === undefined || (stored[RELEASE_CMD] ?? project.file.keys[RELEASE_CMD]) !== undefined) return plan
  const description = composeFor(target, stored)
  const mayHaveKey = await allowsKey(target, description)
  // The line in `cmd` leaves its mark beside the code, where a container cannot write.
  const isInImage = description['image'] !== undefined
  if (mayHaveKey && (isInImage || (stored['cmd'] ?? stored['image']) === undefined)) return plan
  tell('The release line is a part of cmd, and runs once on each host.')
  if (mayHaveKey)
    tell(
      `To run it once for each deployment, write in ${APP_FILE}: ${RELEASE_CMD}: ${JSON.stringify(withoutStep.line)}`,
    )
  return { ...plan, start: { cmd: withoutStep.cmd }, defaults: { ...plan.defaults, ...withoutStep.defaults } }
}

async function allowsKey(target: FolderTarget, description: JsonObject): Promise<boolean> {
  // The key makes a token private, so requests could no longer choose among several services.
  if (description['run-as-user'] === '*' || description['allowed-params'] !== undefined) return false
  return (await findPlatformRefusal(target, description, false)) === undefined
}
