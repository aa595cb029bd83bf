import { DISK_USER_KINDS, type DiskReport } from '@waiter/services/data'
import { z } from 'zod'
import type { ApiParts } from '../api-context.ts'
import { type Hosts, openHosts, problemsSchema } from '../ask-hosts.ts'
import type { Endpoints } from '../contract/endpoint.ts'
import { badRequest, text } from '../contract/query.ts'

const PATH = '/cluster/disks'

const disksSchema = z.strictObject({
  disks: z.array(
    z.strictObject({
      host: z.string(),
      node: z.string(),
      path: z.string(),
      'size-bytes': z.number(),
      'free-bytes': z.number(),
      lacks: z.enum(['space', 'inodes']).nullable(),
      users: z.array(
        z.strictObject({ kind: z.enum(Object.keys(DISK_USER_KINDS)), name: z.string().optional(), bytes: z.number() }),
      ),
    }),
  ),
  problems: problemsSchema,
})

/** Registers the calls that show and free disk space. */
export function addDiskRoutes(endpoints: Endpoints, parts: ApiParts): void {
  endpoints.add(
    {
      method: 'get',
      path: PATH,
      summary: 'Show what takes the disk space of each host',
      access: 'administrator',
      answers: { 200: { description: 'The disks, and the hosts that have not answered.', json: disksSchema } },
    },
    async ({ call }) => call.json(await measure(await openHosts(parts))),
  )
  endpoints.add(
    {
      method: 'post',
      path: PATH,
      summary: 'Remove unused releases, images and caches, and the files of ended instances',
      description: "It removes no data directory, and no files that are reported as an application's data.",
      access: 'administrator',
      answers: { 200: { description: 'The disks afterwards.', json: disksSchema } },
    },
    async ({ call }) => {
      parts.options.log.info({ user: call.env.requester }, 'an administrator frees disk space')
      const hosts = await openHosts(parts)
      await free(hosts)
      return call.json(await measure(hosts))
    },
  )
  endpoints.add(
    {
      method: 'delete',
      path: '/temporary-files',
      summary: "Delete the files of a token's ended instances, even those that could still be kept",
      access: 'administrator',
      query: { token: text('The token, or the id of a service.') },
      answers: {
        200: {
          description: 'How many instances had files, and the hosts that have not answered.',
          json: z.strictObject({ instances: z.int(), problems: problemsSchema }),
        },
      },
    },
    async ({ call, query: { token } }) => {
      if (!token) throw badRequest('The query parameter token must name a token')
      parts.options.log.warn({ token, user: call.env.requester }, 'an administrator discards files of ended instances')
      const hosts = await openHosts(parts)
      const counts = await hosts.askAll(disk => disk.discard(token))
      return call.json({ instances: counts.reduce((sum, count) => sum + count, 0), problems: hosts.problems })
    },
  )
}

async function measure(hosts: Hosts): Promise<{ disks: DiskReport[]; problems: Hosts['problems'] }> {
  return { disks: await hosts.askAll(disk => disk.measure()), problems: hosts.problems }
}

async function free(hosts: Hosts): Promise<void> {
  const held = (await hosts.askAll(disk => disk.free())).flat()
  // Each host removes the unpacked files of a collected release, so each must have said that it can do without them.
  if (hosts.problems.length > 0) return
  const collected = (await hosts.askAll(async (disk, place) => (place === 0 ? await disk.collect(held) : []))).flat()
  if (collected.length > 0) await hosts.askAll(disk => disk.drop(collected))
}
