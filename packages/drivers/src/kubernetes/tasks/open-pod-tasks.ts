import type { OpenTasks, TaskContext } from '../task-port.ts'
import { PodBuilds, type PodBuildsOptions } from './pod-builds.ts'
import { PodSurvey } from './pod-survey.ts'
import { PodTasks } from './pod-tasks.ts'
import { TaskFiles, type TaskFilesOptions } from './task-files.ts'
import { TaskFollower } from './task-follower.ts'
import { PodTaskRecords, type PodTaskRecordsOptions } from './task-records.ts'

type AllOptions = PodTaskRecordsOptions & TaskFilesOptions & PodBuildsOptions

/** The parts of Waiter that tasks and builds need. */
export type PodTaskSettings = Pick<AllOptions, 'store' | 'sealer' | 'archives' | 'findRelease' | 'buildMsMax'>

/** Reads the records of a platform's tasks. Returns the function that opens the tasks and builds, and follows the stored ones. */
export async function loadPodTasks(settings: PodTaskSettings & TaskContext): Promise<OpenTasks> {
  const records = new PodTaskRecords(settings)
  await records.load()
  return parts => {
    const options = { ...settings, ...parts, records }
    const follower = new TaskFollower(options)
    const files = new TaskFiles({ ...options, follower })
    const survey = new PodSurvey({ ...options, follower })
    const tasks = new PodTasks({ ...options, follower, files, survey })
    for (const id of records.all.keys()) follower.mark(id)
    return { tasks, builds: new PodBuilds({ ...options, tasks, files }) }
  }
}
