import type { MergedOutput } from '@waiter/protocol'
import type { OutputAnswer, OutputChunk, OutputPage, OutputQuery } from '@waiter/schedulers'

/** The remaining chunks of one output source, stored so that `pop` returns the next one. */
interface Queue {
  readonly page: OutputPage
  readonly rest: OutputChunk[]
}

/** Merges the output of all sources by time. Each source keeps its own order, so clock skew loses no lines. */
export function mergeOutput(answers: readonly OutputAnswer[], query: OutputQuery): MergedOutput {
  const isTail = query.after === null
  const warnings = answers.flatMap(answer => ('warning' in answer ? [answer.warning] : []))
  const queues = answers
    .filter(answer => 'chunks' in answer)
    .map(page => ({ page, rest: isTail ? [...page.chunks] : page.chunks.toReversed() }))
  const chunks = isTail ? take(queues.toReversed(), -1, query).reverse() : take(queues, 1, query)
  const hasMore = ({ page, rest }: Queue): boolean => page.isCut || rest.length > 0
  const reached = queues.map((queue): [string, number] => {
    const { page, rest } = queue
    if (isTail || !hasMore(queue)) return [page.source, page.end]
    return [page.source, page.chunks.at(-rest.length - 1)?.position ?? query.after?.[page.source] ?? 0]
  })
  // A log source that did not respond keeps its previous read position. Sources that responded are listed last.
  const answered = new Set(queues.map(({ page }) => page.source))
  const silent = Object.entries(query.after ?? {}).filter(([source]) => !answered.has(source))
  const positions = [...silent, ...reached].filter(([, position]) => position > 0)
  return { chunks, positions, isCut: queues.some(hasMore), warnings }
}

function take(queues: readonly Queue[], direction: 1 | -1, { linesMax, charsMax }: OutputQuery): OutputChunk[] {
  const rank = ({ rest }: Queue): number => direction * (rest.at(-1)?.timeMs ?? Number.MAX_SAFE_INTEGER)
  const taken: OutputChunk[] = []
  for (let lines = 0, chars = 0; lines < linesMax && chars < charsMax;) {
    const [next] = queues.filter(({ rest }) => rest.length > 0).sort((a, b) => rank(a) - rank(b))
    const chunk = next?.rest.pop()
    if (chunk === undefined) break
    taken.push(chunk)
    lines += chunk.text.split('\n').length
    chars += chunk.text.length + chunk.instanceId.length
  }
  return taken
}
