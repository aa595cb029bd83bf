import { platformOfPlace, type ServiceDefinition, type TaskRef, worksOn } from '@waiter/services'
import { schedulerError } from '../errors.ts'
import { noTasks, type PlatformBuilds, type TaskRunner } from '../tasks.ts'
import type { PlatformLink } from './platform-link.ts'

type Links = ReadonlyMap<string, PlatformLink>

/** Presents the tasks of the hosts and of all platforms as one runner. A task's place says which of them has it. */
export function joinTasks(
  hosts: TaskRunner | undefined,
  links: Links,
  platformOf: (definition: ServiceDefinition) => PlatformLink,
): TaskRunner {
  const runnerAt = async ({ place }: Pick<TaskRef, 'place'>): Promise<TaskRunner> => {
    const name = platformOfPlace(place)
    const link = name === undefined ? undefined : links.get(name)
    // A task that runs needs no API server, so an outage does not keep its client from it.
    const runner = name === undefined ? hosts : link && (link.driver ?? (await link.reach())).tasks
    if (runner === undefined) throw schedulerError('WTR_NO_SUCH_HOST', `The cluster has no place ${place}.`)
    return runner
  }
  return {
    place: async (definition, avoided) => {
      const link = platformOf(definition)
      const { name, kind, isRemote } = link.platform
      const runner = isRemote ? worksOn('tasks', kind) && (await link.reach()).tasks : hosts
      if (!runner) throw noTasks(name)
      return await runner.place(definition, avoided)
    },
    readStepHistory: async (definition, place) =>
      await (await runnerAt({ place })).readStepHistory?.(definition, place),
    findMissingProof: async (task, definition) => {
      const runner = await runnerAt(task)
      // Another platform may have a namespace of the same name, in which other users may create pods.
      if (runner.findMissingProof === undefined || platformOfPlace(task.place) !== platformOf(definition).platform.name)
        throw schedulerError('WTR_NO_SUCH_TASK', `You have no task ${task.id}.`)
      return await runner.findMissingProof(task, definition)
    },
    start: async (task, order) => await (await runnerAt(task)).start(task, order),
    read: async (task, query) => await (await runnerAt(task)).read(task, query),
    send: async (task, input) => await (await runnerAt(task)).send(task, input),
    stop: async (task, why, limit) => await (await runnerAt(task)).stop(task, why, limit),
    keepFiles: async (task, code) => await (await runnerAt(task)).keepFiles(task, code),
    survey: async adopt => {
      const remote = [...links.values()].filter(({ platform }) => platform.isRemote && worksOn('tasks', platform.kind))
      await Promise.all([hosts?.survey?.(adopt), ...remote.map(link => link.surveyTasks(adopt))])
    },
  }
}

export function joinBuilds(links: Links): PlatformBuilds {
  return {
    run: async (order, build) => {
      const builds = (await links.get(order.platform)?.reach())?.builds
      if (builds === undefined) throw noTasks(order.platform)
      return await builds.run(order, build)
    },
  }
}
