// A host pulls an image when the token is written, and so before the leader knows a service. Each host therefore reports
// its pulls in a record of the store, from which the API shows them.
import type { Millis } from '@waiter/base'

/** A running or failed pull of the image of a token's latest version. */
export interface PullNews {
  readonly token: string
  /** One or more sentences for the user. */
  readonly text: string
  readonly failed: boolean
}

export interface PullReport {
  /** The wall-clock time after which the report is ignored, because its host would have renewed it. */
  readonly until: Millis
  readonly pulls: readonly PullNews[]
}

/** Returns the news of each token. A failure counts before progress. With several hosts, the text names one of them. */
export function describePulls(reports: ReadonlyMap<string, PullReport>, nowMs: Millis): ReadonlyMap<string, PullNews> {
  const current = [...reports].filter(([, { until }]) => until > nowMs)
  const all = current.flatMap(([host, { pulls }]) => pulls.map(news => ({ host, news })))
  const described = new Map<string, PullNews>()
  for (const [token, found] of Map.groupBy(all, ({ news }) => news.token)) {
    const { host, news } = found.find(one => one.news.failed) ?? found[0]!
    const alike = found.filter(one => one.news.failed === news.failed).length
    const place = alike === 1 ? `On host ${host}: ` : `On host ${host} and ${alike - 1} more: `
    described.set(token, { ...news, text: reports.size === 1 ? news.text : place + news.text })
  }
  return described
}
