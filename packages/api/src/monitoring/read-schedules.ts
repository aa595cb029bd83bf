import { type ScheduleRecord, STORE_PREFIXES } from '@waiter/services'
import { describeSchedule, type ScheduleStatus, type StatusRow } from '@waiter/status'
import type { ApiParts } from '../api-context.ts'
import type { SharedReads } from '../status/shared-reads.ts'

/** Describes the schedules of those rows that have one, by token. Without the store, it shows only their entries. */
export async function readSchedules(
  { options: { store }, tokens }: ApiParts,
  rows: readonly StatusRow[],
  shared?: SharedReads,
): Promise<ReadonlyMap<string, readonly ScheduleStatus[]>> {
  const scheduled = rows.flatMap(({ name, kind }) => {
    const schedule = kind === 'token' ? tokens.find(name)?.record.schedule : undefined
    return schedule?.length ? { name, schedule } : []
  })
  if (scheduled.length === 0) return new Map()
  const prefix = STORE_PREFIXES.schedules + (scheduled.length === 1 && shared === undefined ? scheduled[0]!.name : '')
  const read = async () => {
    const entries = await Array.fromAsync(store.list(prefix)).catch(() => [])
    return new Map(entries.map(({ key, value }) => [key, value]))
  }
  const texts = shared?.schedules ?? (await read())
  if (shared !== undefined) shared.schedules = texts
  return new Map(
    scheduled.map(({ name, schedule }) => {
      const record = JSON.parse(texts.get(STORE_PREFIXES.schedules + name) ?? '{}') as ScheduleRecord
      return [name, describeSchedule(schedule, record)]
    }),
  )
}
