import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { withReserve } from '@waiter/base/node'
import { schedulerError } from '@waiter/schedulers'
import type { ContainerRuntime } from './container-runtime.ts'
import { Instance } from './instance.ts'
import { allocate, createLaunchRecord, type Launch } from './launch-instance.ts'
import { OUTPUT_NAMES } from './spawn/spawn-shell.ts'

/**
 * Prepares one container. It reserves an address, creates the directory for the output, and saves the container's name.
 * The engine hears of the container only when the instance starts, so a crash never leaves one without a state file.
 * Returns null if the instance is no longer wanted.
 *
 * @throws WaiterError `WTR_PLATFORM_UNREACHABLE`, `WTR_NO_FREE_PORT` or `WTR_START_FAILED`
 */
export async function launchContainer(launch: Launch, containers: ContainerRuntime): Promise<Instance | null> {
  const { context, definition, streak } = launch
  const reservation = await containers.reserve(launch)
  if (!launch.isStillWanted()) {
    reservation.cancel()
    return null
  }
  const allocation = { ...allocate(launch, reservation.ports), host: reservation.host }
  const { instanceId, directory: sandbox } = allocation
  try {
    withReserve('half', () => mkdirSync(sandbox, { mode: 0o700 }))
    for (const name of OUTPUT_NAMES) writeFileSync(join(sandbox, name), '')
    const workload = reservation.create({ instanceId, sandbox })
    const plain = createLaunchRecord(launch, allocation)
    const record = { ...plain, extra: { ...plain.extra, 'container/name': workload.stored.container?.name ?? null } }
    context.files.writeInstance({ bootId: context.bootId, ...workload.stored, hasEnded: false, definition, record })
    const { findChangedData } = launch.additions
    return new Instance(context, { definition, record, sandbox, workload, streak, findChangedData })
  } catch (cause) {
    reservation.cancel()
    context.files.removeInstance(definition.id, instanceId)
    const problem = `Could not start an instance of ${definition.id}: ${(cause as NodeJS.ErrnoException).code ?? 'unexpected error'}.`
    throw schedulerError(
      'WTR_START_FAILED',
      `${problem} Look at the free space and the rights of Waiter's data directory.`,
      cause,
    )
  }
}
