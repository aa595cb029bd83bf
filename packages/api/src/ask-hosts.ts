import { WaiterError } from '@waiter/base'
import type { HostAsideCalls, HostDiskCalls } from '@waiter/services/data'
import { z } from 'zod'
import { type ApiParts, clusterOf } from './api-context.ts'

const SILENT = 'The host does not answer.'

export const problemsSchema: z.ZodType<{ host: string; node: string; message: string }[]> = z.array(
  z.strictObject({ host: z.string(), node: z.string(), message: z.string() }),
)

type Disk = HostDiskCalls & HostAsideCalls

/** The hosts for one request. A host that fails is noted in `problems`, and is not asked again. */
export interface Hosts {
  readonly problems: z.infer<typeof problemsSchema>
  diskOf(host: string): Disk
  askAll<Result>(
    ask: (disk: Disk, place: number, names: { host: string; node: string }) => Promise<Result>,
  ): Promise<Result[]>
}

export async function openHosts(parts: ApiParts): Promise<Hosts> {
  const cluster = clusterOf(parts)
  const { members, hosts } = await cluster.members()
  const all = Array.from(
    Map.groupBy(members, ({ hostId }) => hostId),
    ([host, nodes]) => ({ host, node: nodes[0]?.nodeId ?? '', addresses: nodes.map(({ address }) => address) }),
  )
  const isSilent = ({ host }: { host: string }): boolean =>
    hosts.some(({ hostId, contact }) => hostId === host && contact === 'given-up')
  const problems = all.filter(isSilent).map(({ host, node }) => ({ host, node, message: SILENT }))
  return {
    problems,
    diskOf: host => cluster.diskOf(host, all.find(one => one.host === host)?.addresses ?? []),
    askAll: async ask => {
      const left = all.filter(({ host }) => !problems.some(problem => problem.host === host))
      const asking = left.map(({ host, node, addresses }, place) =>
        ask(cluster.diskOf(host, addresses), place, { host, node }).then(
          result => [result],
          error => {
            if (!(error instanceof WaiterError)) throw error
            problems.push({ host, node, message: error.message })
            return []
          },
        ),
      )
      return (await Promise.all(asking)).flat()
    },
  }
}
