// A step's success counts only for the data directory on which it ran (rule RS10).
import type { Millis } from '@waiter/base'
import type { DataRecord, ServiceDescription, StepRun } from '@waiter/services'
import type { StepRecord } from './step-record.ts'

type Keys = Pick<ServiceDescription, 'data-directory' | 'keep'>

/** Identifies a directory that exists. Its host, name and path may change, but the time of its creation does not. */
export function identifyDirectory(record: DataRecord | undefined): Millis | undefined {
  return record?.state === 'created' ? record['created-at'] : undefined
}

/** Returns a record as it counts for a service, whose data directory is `directory` or does not exist yet. */
export function viewFromDirectory(
  record: StepRecord | undefined,
  service: Keys,
  directory: Millis | undefined,
): StepRecord | undefined {
  if (record === undefined || service['data-directory'] !== true) return record
  const isForAnother = (run: StepRun): boolean =>
    run.state === 'succeeded' && run.directory !== directory && !isUnbound(run, service)
  return { runs: record.runs.map(run => (isForAnother(run) ? { ...run, state: 'dismissed' } : run)) }
}

/**
 * Lets steps run again, because a directory without a record is missing. A step that ran without a directory has lost
 * nothing, so its success stays unless it is the step `key`, which must now prepare the directory.
 */
export function dismissSuccesses(record: StepRecord | undefined, key: string): StepRecord | undefined {
  const isLost = (run: StepRun): boolean => run.state === 'succeeded' && (run.directory !== null || run.key === key)
  return record && { runs: record.runs.map(run => (isLost(run) ? { ...run, state: 'dismissed' } : run)) }
}

/** Binds each run to the first directory that its owner is seen to have. Returns undefined if nothing changes. */
export function bindToDirectories(
  record: StepRecord | undefined,
  token: Keys,
  findDirectory: (owner: string) => Millis | undefined,
): StepRecord | undefined {
  const runs = (record?.runs ?? []).map(run => {
    const directory = isUnbound(run, token) ? findDirectory(run.owner) : undefined
    return directory === undefined ? run : { ...run, directory }
  })
  return runs.some((run, at) => run !== record?.runs[at]) ? { runs } : undefined
}

/** With `keep`, a token's first directory is not empty: it begins with the files on which the step has run. */
function isUnbound({ directory }: StepRun, { keep = [] }: Keys): boolean {
  return directory === undefined || (directory === null && keep.length > 0)
}
