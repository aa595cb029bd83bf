import { LeaderWriter, type LeaderWriterOptions } from '@waiter/base'
import type { KeeperOptions } from './keeper-options.ts'

/** A record that the leader has read and may replace. A write fails if another one came between. */
export interface StoredRecord<Value> {
  readonly key: string
  readonly value: Value
  change(changes: Partial<Value>): Promise<void>
  delete(): Promise<void>
}

/** Reads the latest state of a record, including all that earlier leaders wrote. */
export type ReadRecord<Value> = (name: string) => Promise<StoredRecord<Value>>

/** Opens the records below one prefix. */
export function openRecords<Value>(
  { ownStore: store, clock, signal, log }: KeeperOptions,
  prefix: string,
  parse: (text: string | undefined) => Value,
  logFieldsOf: LeaderWriterOptions['logFieldsOf'] = () => ({}),
): ReadRecord<Value> {
  const writer = new LeaderWriter({ store, prefix, clock, signal, log, logFieldsOf })
  return async name => {
    const entry = await store.get(prefix + name)
    let version = entry?.version ?? 0
    const write = async (text: string | undefined): Promise<void> => {
      const written = await writer.replace(name, version, text)
      if (written === undefined) throw new Error(`${record.key} was changed by another writer`)
      version = written
    }
    const record = {
      key: prefix + name,
      value: parse(entry?.value),
      change: async (changes: Partial<Value>): Promise<void> => {
        const value = { ...record.value, ...changes }
        await write(JSON.stringify(value))
        record.value = value
      },
      delete: async (): Promise<void> => {
        if (version !== 0) await write(undefined)
      },
    }
    return record
  }
}
