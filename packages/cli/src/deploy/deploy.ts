// A deployment from top to bottom. Each step has a folder, takes a value and returns one, and imports no other step.

import { quoteWord } from '@waiter/base'
import type { CommandContext, FormatOptions } from '../context.ts'
import { EXIT } from '../errors.ts'
import { findCopies } from '../lookup/find.ts'
import { buildVersion } from './build/build-version.ts'
import {
  compose,
  type Deployment,
  type DeployOptions,
  type WaitFlags,
  type WrittenTrial,
  type WrittenVersion,
} from './deployment.ts'
import { explainingEnd } from './explaining-end.ts'
import { followTrial } from './follow/follow-trial.ts'
import { followVersion } from './follow/follow-version.ts'
import { keepWrittenFiles, warnOfLostFiles } from './keep/keep-written.ts'
import { planDeployment } from './plan/plan-deployment.ts'
import { showDryRun, writeAppFile } from './preview.ts'
import { readSource, readTagged } from './read/read-source.ts'
import { withReport } from './report.ts'
import { withRetries } from './retry.ts'
import { bodyOf, openTarget } from './target.ts'
import { beginTurn } from './turn.ts'
import { checkTrial, writeTrial } from './write/write-trial.ts'
import { mayWriteAgain, writeVersion } from './write/write-version.ts'

/** `waiter deploy`: turns a folder or an image into a running service. Progress goes to stderr, and the URL to stdout. */
export async function deploy(
  given: CommandContext,
  folder: string | undefined,
  options: DeployOptions,
): Promise<number> {
  return await withReport(given, options, async (context, report) => {
    const source = await readSource(context, folder, options, report)
    if (source.kind === 'folder' && options.init === true) return writeAppFile(context.io, source, report)
    if (source.kind === 'folder' && options.dryRun === true)
      return await showDryRun(context, source, report, options.tag)
    const target = await openTarget(context, source.token)
    const planned = await planDeployment({ ...target, ...source, report })
    if (options.tag !== undefined) return await deployToTag(planned, options.tag, options)
    return await deployToToken(planned, options)
  })
}

/** `waiter promote`: deploys a tagged version. Its code is built already, and the rest is an ordinary deployment. */
export async function promote(
  given: CommandContext,
  token: string,
  tag: string,
  options: WaitFlags & FormatOptions,
): Promise<number> {
  return await withReport(given, options, async (context, report) => {
    report['token'] = token
    const target = await openTarget((await findCopies(context, token)).reachable, token)
    const source = await readTagged(target, tag, report)
    const exitCode = await deployToToken({ ...target, ...source, report, draft: source.tagged }, options)
    if (exitCode === EXIT.ok)
      target.tell(`The tag ${tag} is still set. To remove it: waiter tag remove ${quoteWord(token)} ${tag}`)
    return exitCode
  })
}

/** Takes a place among the token's deployments, and builds at once. The later steps wait for the deployment's turn. */
async function deployToToken(planned: Deployment, flags: WaitFlags): Promise<number> {
  const { io, api, token, user, tell } = planned
  // If a step fails or is interrupted, one of these sentences says what became of the token.
  const unchanged = `The token ${token} is unchanged.`
  const unwritten = `This deployment has not written ${token}.`
  const mayGoOn = `The deployment may go on. To see its state: waiter status ${token}`
  const turn = await explainingEnd(io, unchanged, () => beginTurn(planned))
  const step = <Result>(state: string, run: () => Promise<Result>, ifRefused?: string) =>
    explainingEnd(io, state, run, turn.end, ifRefused)
  try {
    await step(unchanged, () => warnOfLostFiles(planned))
    const built = await step(unchanged, () => buildVersion(planned))
    await step(unwritten, () => withRetries(tell, turn.wait))
    const kept = await step(unwritten, () => keepWrittenFiles(built))
    // Somebody may have changed other keys during the build. If that happens again now, the write conflicts and is repeated.
    const write = async (): Promise<WrittenVersion> => {
      await turn.wait()
      const stored = await api.readToken(token)
      const composed = compose(kept, bodyOf(stored, user) ?? {})
      return await writeVersion(kept, turn, { stored, ...composed })
    }
    const written = await step(mayGoOn, () => withRetries(tell, write, mayWriteAgain), unwritten)
    return await step(mayGoOn, () => followVersion(kept, turn, written, flags))
  } finally {
    await turn.end()
  }
}

/** A trial is a version that is deployed to a tag alone. It waits only for earlier trials of that tag. */
async function deployToTag(planned: Deployment, name: string, options: DeployOptions): Promise<number> {
  const { io, api, token, user, tell } = planned
  const unchanged = `The token ${token} and its tags are unchanged.`
  const mayBeSet = `The token ${token} is unchanged. To see its tags: waiter tag list ${quoteWord(token)}`
  await checkTrial(planned, name)
  const turn = await explainingEnd(io, unchanged, () => beginTurn(planned, name))
  try {
    const built = await explainingEnd(io, unchanged, () => buildVersion(planned), turn.end)
    await explainingEnd(io, unchanged, () => withRetries(tell, turn.wait), turn.end)
    // The trial gets the settings that have changed during its build. Otherwise its promotion would undo them.
    const write = async (): Promise<WrittenTrial> => {
      await turn.wait()
      const present = await api.readToken(token)
      const stored = bodyOf(present, user) ?? {}
      const wish = { name, wantsStep: options.releaseStep === true, etag: present?.etag, ...compose(built, stored) }
      return await writeTrial({ ...built, stored }, turn, wish)
    }
    const trial = await explainingEnd(io, mayBeSet, () => withRetries(tell, write, mayWriteAgain), turn.end, unchanged)
    return await explainingEnd(io, mayBeSet, () => followTrial(built, trial, options), turn.end)
  } finally {
    await turn.end()
  }
}
