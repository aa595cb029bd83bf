import { WaiterError } from '@waiter/base'
import { type RunningTask, STORE_PREFIXES, type StoredTask } from '@waiter/services'
import { type ApiCall, type ApiParts, mayManage } from '../api-context.ts'
import { badRequest } from '../contract/query.ts'

interface Listing {
  /** The oldest first. */
  readonly tasks: readonly RunningTask[]
  /** The hosts whose builds are missing. */
  readonly silentHosts: readonly string[]
}

/** Lists the builds and tasks that the requester has started, or whose user the requester may manage. */
export async function listRunning(call: ApiCall, parts: ApiParts): Promise<Listing> {
  const [{ builds, silentHosts }, entries] = await Promise.all([
    clusterOf(parts).builds.list(),
    Array.fromAsync(parts.options.store.list(STORE_PREFIXES.tasks)),
  ])
  const tasks = entries.map(({ key, value }): RunningTask => {
    const { place: host, token, user, client, sinceMs } = JSON.parse(value) as StoredTask
    const id = key.slice(STORE_PREFIXES.tasks.length)
    const kind = client === undefined ? 'release-step' : 'command'
    return { id, kind, state: 'running', token, user, client, host, sinceMs }
  })
  const isVisible = ({ user, client }: RunningTask): boolean =>
    client === call.env.requester || mayManage(call, parts, user)
  return { tasks: [...builds, ...tasks].filter(isVisible).sort((a, b) => a.sinceMs - b.sinceMs), silentHosts }
}

/** Begins to stop a build or task that the requester can list. */
export async function stopRunning(call: ApiCall, parts: ApiParts, id: string): Promise<RunningTask> {
  const { tasks, silentHosts } = await listRunning(call, parts)
  const task = tasks.find(one => id === one.id || id === `${one.id}.${one.host}`)
  if (task === undefined) {
    const doubt = silentHosts.length === 0 ? '' : ` The builds of these hosts are unknown: ${silentHosts.join(', ')}.`
    const message = `No build or task that you may stop has this id. It may have ended.${doubt}`
    throw new WaiterError(message, { code: 'WTR_NO_SUCH_TASK', status: 404 })
  }
  const { requester } = call.env
  const cluster = clusterOf(parts)
  const runner = task.kind === 'build' ? cluster.builds : cluster.tasks
  await runner.stop({ id: task.id, place: task.host }, `${requester} asked for that`)
  parts.options.log.info({ task: task.id, token: task.token, user: requester }, 'a user stops a build or task')
  return task
}

function clusterOf({ options: { cluster } }: ApiParts): NonNullable<ApiParts['options']['cluster']> {
  if (cluster === undefined) throw badRequest('This router is not connected to a host that runs tasks.')
  return cluster
}
