import type { ServiceDefinition } from '@waiter/services'
import { schedulerError } from '../errors.ts'
import type { HostTasks, TaskRunner } from '../tasks.ts'
import { type DataPlacement, hasData } from './data-placement.ts'
import { noHost, type Placement } from './placement.ts'

/**
 * Places a task as it would an instance of its service. Everything else is up to the task's host.
 *
 * @param listed resolves when the hosts have had their time to answer a new leader
 */
export function createFleetTasks(
  hosts: HostTasks,
  placement: Placement,
  data: DataPlacement,
  listed: Promise<void>,
): TaskRunner {
  const claimData = async (definition: ServiceDefinition): Promise<void> => {
    if (await data.admit(definition, planned => placement.chooseDataHost(definition, planned))) return
    const { startError, startTrouble } = data.explain(definition, true)
    if (startTrouble == null) throw noHost()
    throw schedulerError(startError == null ? 'WTR_NO_HOST' : 'WTR_DATA_UNAVAILABLE', startTrouble)
  }
  return {
    place: async (definition, avoided = []) => {
      await listed
      if (hasData(definition)) await claimData(definition)
      let refusal: unknown
      for (const hostId of placement.rankHosts(definition).filter(one => !avoided.includes(one))) {
        try {
          await hosts.check(hostId, definition)
          return hostId
        } catch (error) {
          refusal ??= error
        }
      }
      throw refusal ?? noHost()
    },
    start: (task, order) => hosts.start(task, order),
    read: (task, query) => hosts.read(task, query),
    send: (task, input) => hosts.send(task, input),
    keepFiles: (task, code) => hosts.keepFiles(task, code),
    stop: (task, why) => hosts.stop(task, why),
  }
}
