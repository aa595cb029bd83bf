import type { ServiceDefinition } from '@waiter/services'
import { schedulerError } from '../errors.ts'
import type { HostTasks, TaskRunner } from '../tasks.ts'
import { type DataPlacement, hasData } from './data-placement.ts'
import { noHost, type Placement } from './placement.ts'
import type { TaskSurvey } from './task-survey.ts'

/**
 * Places a task as it would an instance of its service. A full host is the last choice, but is not ruled out, because
 * the command may be the one that makes room. Everything else is up to the task's host.
 *
 * @param listed resolves when the hosts have had their time to answer a new leader
 */
export function createFleetTasks(
  hosts: HostTasks,
  placement: Placement,
  data: DataPlacement,
  survey: TaskSurvey,
  listed: Promise<void>,
): TaskRunner {
  const listFull = async (definition: ServiceDefinition): Promise<readonly string[]> => {
    const ids = placement.listAvailable(definition)
    const rooms = await Promise.all(ids.map(id => hosts.check(id, definition).catch(() => null)))
    return ids.filter((_, at) => rooms[at]?.isFull)
  }
  const claimData = async (definition: ServiceDefinition): Promise<void> => {
    const full = data.hostOf(definition) === null ? await listFull(definition) : []
    if (await data.admit(definition, planned => placement.chooseDataHost(definition, planned, full))) return
    const { startError, startTrouble } = data.explain(definition, true)
    if (startTrouble == null) throw noHost()
    throw schedulerError(startError == null ? 'WTR_NO_HOST' : 'WTR_DATA_UNAVAILABLE', startTrouble)
  }
  return {
    place: async (definition, avoided = []) => {
      await listed
      if (hasData(definition)) await claimData(definition)
      let refusal: unknown
      let full: string | undefined
      for (const hostId of placement.rankHosts(definition).filter(one => !avoided.includes(one))) {
        try {
          if (!(await hosts.check(hostId, definition)).isFull) return hostId
          full ??= hostId
        } catch (error) {
          refusal ??= error
        }
      }
      if (full !== undefined && avoided.length === 0) return full
      throw refusal ?? noHost()
    },
    start: (task, order) => hosts.start(task, order),
    read: (task, query) => hosts.read(task, query),
    send: (task, input) => hosts.send(task, input),
    keepFiles: (task, code) => hosts.keepFiles(task, code),
    stop: (task, why, limit) => hosts.stop(task, why, limit),
    survey: adopt => listed.then(() => survey.run(adopt)),
  }
}
