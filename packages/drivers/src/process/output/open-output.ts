import { join } from 'node:path'
import type { ServiceId } from '@waiter/base'
import type { InstanceRecord } from '@waiter/schedulers'
import type { ServiceDefinition } from '@waiter/services'
import type { ResolvedProcessOptions } from '../process-options.ts'
import type { StateFiles } from '../state-files.ts'
import type { OutputCollector } from './output-collector.ts'

export interface OutputParts {
  readonly files: StateFiles
  /** The instances of an earlier scheduler that still run. */
  readonly adopted: readonly InstanceRecord[]
  /** The instances of an earlier scheduler that have ended in the meantime. */
  readonly lost: readonly InstanceRecord[]
  definitionOf(id: ServiceId): ServiceDefinition
  isOwner(): boolean
}

/** Loads the collector if the host keeps the output of instances, and resumes the work of an earlier scheduler. */
export async function openOutput(
  { output, clock, log }: ResolvedProcessOptions,
  { files, adopted, lost, definitionOf, isOwner }: OutputParts,
): Promise<OutputCollector | undefined> {
  if (output === null) return undefined
  const { OutputCollector } = await import('./output-collector.ts')
  const collector = new OutputCollector({ ...output, directory: join(files.dataDir, 'output'), clock, log, isOwner })
  for (const { serviceId, instanceId } of [...adopted, ...lost])
    collector.follow(definitionOf(serviceId), instanceId, files.sandboxes.find(serviceId, instanceId))
  for (const record of lost) collector.finish(record)
  return collector
}
