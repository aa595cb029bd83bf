// Leaves out of a plan what the token or its platform cannot have.

import { type Plan, RELEASE_CMD } from '@waiter/buildpack'
import type { FolderDeployment } from '../deployment.ts'
import { findPlatformRefusal } from '../target.ts'

/** A script without a build only checks the host, so a platform that cannot build does without it. */
export async function leaveOutRefusedCheck(deployment: FolderDeployment): Promise<Plan> {
  const { plan, draft } = deployment
  const isMereCheck = plan.build === undefined && plan.script !== undefined
  return isMereCheck && (await findPlatformRefusal(deployment, draft, true)) ? { ...plan, script: undefined } : plan
}

/** A Procfile's `release` line becomes `release-cmd`. Tokens that cannot have that key get the line as a part of `cmd`. */
export async function settleReleaseLine(target: FolderDeployment): Promise<Plan> {
  const { plan, stored, fileKeys, hints } = target
  const { withoutStep } = plan
  if (withoutStep === undefined || (stored[RELEASE_CMD] ?? fileKeys[RELEASE_CMD]) !== undefined) return plan
  if (await allowsKey(target)) return plan
  hints.tell('The release line is a part of cmd, and runs once on each host.')
  return { ...plan, start: { cmd: withoutStep.cmd }, defaults: { ...plan.defaults, ...withoutStep.defaults } }
}

async function allowsKey(target: FolderDeployment): Promise<boolean> {
  // The key makes a token private, so requests could no longer choose among several services.
  if (target.draft['run-as-user'] === '*' || target.draft['allowed-params'] !== undefined) return false
  return (await findPlatformRefusal(target, target.draft, false)) === undefined
}
