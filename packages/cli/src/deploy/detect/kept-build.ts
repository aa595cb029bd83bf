// An existing token keeps its Python build until its user asks, so that unchanged files make no new version.
import { isDeepStrictEqual } from 'node:util'
import type { Plan } from '../plan.ts'
import type { Detected } from './detect-plan.ts'
import { INSTALL_SCRIPT } from './python-install.ts'

/** Ends the `deploy-plan` of a token that has taken the revised build. */
export const REVISED_BUILD = ', build 2'

/** Returns `kept` with a note on what `--detect` would mend, or undefined if the two plans build the same. */
export function describeKeptBuild(kept: Detected, revised: Plan): Detected | undefined {
  const { plan } = kept
  const isSameBuild = plan.build === revised.build
  const problems = [
    !isSameBuild &&
      (revised.build?.includes(INSTALL_SCRIPT)
        ? 'pip ignores the hashes and conditions of the lock file'
        : 'the build may fail to install a package that the server needs'),
    isSameBuild &&
      plan.script !== revised.script &&
      "the build does not say whether the host's Python fits the project",
    isSameBuild &&
      !isDeepStrictEqual(plan.files, revised.files) &&
      'pip does not get all conditions of the dependencies',
  ].filter(Boolean)
  if (problems.length === 0) return undefined
  const note = `The token keeps its build. waiter deploy --detect would mend this: ${problems.join('; ')}.`
  return { ...kept, plan: { ...plan, notes: [...plan.notes, note] } }
}
