import type { MutationResult } from './run.ts'

/** One line for each failure, how to see the first again, and a summary. */
export function renderMutationResult(result: MutationResult, seed: number): string {
  const { count, requests, responses, judged, failures } = result
  const lines = failures.map(({ index, text }) => `mutation ${index}: ${text}`)
  const [first] = failures
  if (first !== undefined) {
    lines.push(`the first one again: npm run bench -- differential --mutations 1 --seed ${seed} --first ${first.index}`)
  }
  lines.push(
    `${count} mutations (seed ${seed}): Waiter forwarded ${requests} requests and ${responses} responses, in ${judged} different ` +
      'streams. ' +
      (failures.length === 0
        ? 'Node, nginx and HAProxy find the same messages in all of them.'
        : `${failures.length} failures.`),
  )
  return lines.join('\n')
}
