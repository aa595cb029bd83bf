// A folder that 0.3.0 could deploy still deploys if its detected build is impossible, as on a host without a package index.

import { WaiterError } from '@waiter/base'
import type { JsonObject } from '../documents/json-document.ts'
import { lacksProgram } from '../http/causes.ts'
import type { Plan } from './plan.ts'
import { composeFor, type FolderTarget, findPlatformRefusal, type MadeRelease, makeRelease } from './publish.ts'
import { settleReleaseLine } from './release-line.ts'

type OpenedTarget = FolderTarget & { readonly stored: JsonObject }

/** Fits the plan to the token and its platform, before anything is uploaded. */
export async function settlePlan(target: OpenedTarget): Promise<OpenedTarget> {
  const { plan } = target
  const mayDoWithout = (plan.fallback ?? plan).build === undefined && (plan.fallback ?? plan.script) !== undefined
  const isRefused = mayDoWithout && (await findPlatformRefusal(target, composeFor(target, target.stored), true))
  if (isRefused && plan.fallback) return await switchTo(target, plan.fallback, "The token's platform runs no build.")
  const fitted = isRefused ? { ...target, plan: { ...plan, script: undefined } } : target
  return { ...fitted, plan: await settleReleaseLine(fitted, target.stored) }
}

/** Makes the release. Returns it together with the target whose plan has made it. */
export async function makeReleaseOrFallBack(target: OpenedTarget): Promise<readonly [MadeRelease, OpenedTarget]> {
  try {
    return [await makeRelease(target, target.stored), target]
  } catch (error) {
    if (!isFailedBuild(error)) throw error
    const { fallback, runtimes = [] } = target.plan
    const isMissing = lacksProgram(error) && runtimes.length > 0
    const advice = isMissing ? ` This project needs ${runtimes.join(' and ')} there, or a Dockerfile.` : ''
    const failure = new WaiterError(error.message + advice, { code: error.code, cause: error })
    if (fallback === undefined) throw failure
    const next = await switchTo(target, fallback, failure.message)
    const made = await makeRelease(next, next.stored).catch(second => {
      throw isFailedBuild(second) ? failure : second
    })
    return [made, next]
  }
}

function isFailedBuild(error: unknown): error is WaiterError {
  return error instanceof WaiterError && error.code === 'WTR_BUILD_FAILED'
}

async function switchTo(target: OpenedTarget, plan: Plan, reason: string): Promise<OpenedTarget> {
  target.tell(`${reason} Trying the plan of Waiter 0.3.0${plan.build === undefined ? ', which installs nothing' : ''}.`)
  for (const [key, value] of Object.entries(plan.start)) target.io.err(`  ${key}: ${value}`)
  for (const note of plan.notes) target.tell(note)
  return await settlePlan({ ...target, plan })
}
