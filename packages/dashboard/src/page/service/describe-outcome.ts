import type { Deployment } from '@waiter/status'

/** Words the state of a deployment. A version on probation is called serving, because nothing is wrong with it. */
export function describeOutcome({ state, reason }: Pick<Deployment, 'state' | 'reason'>): {
  title: string
  text: string
} {
  if (state !== 'probation') return { title: `Latest deployment: ${state}`, text: reason }
  return {
    title: 'Latest deployment: serving',
    text: `${reason} Waiter watches a new version for some minutes, and goes back if it fails.`,
  }
}
