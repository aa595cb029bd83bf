import { existsSync } from 'node:fs'
import { type Logger, WaiterError } from '@waiter/base'
import type { MemberAddress } from '@waiter/protocol'
import * as z from 'zod/mini'
import { AddressBook } from '../decide/address-book.ts'
import { readVersionedFile, writeVersionedFile } from './versioned-file.ts'

const knownFile = z.strictObject({
  format: z.literal(1),
  /**
   * The version of the replicated store at which this list of addresses was read. A list with a higher version replaces
   * one with a lower version.
   */
  version: z.int().check(z.gte(0)),
  members: z.array(
    z.strictObject({
      id: z.int().check(z.gte(1)),
      nodeId: z.string(),
      hostId: z.string(),
      grpc: z.string(),
      raft: z.string(),
      sinceMs: z.number(),
    }),
  ),
})

/**
 * The launcher's on-disk copy of the `AddressBook`. It lets a restarted host find the cluster, even if its seed nodes
 * are gone. If the file is lost, `--join` restores it.
 */
export class AddressFile {
  readonly #file: string
  readonly #log: Logger
  #version = 0
  #members: readonly MemberAddress[] = []

  constructor(file: string, log: Logger) {
    this.#file = file
    this.#log = log
    if (!existsSync(file)) return
    try {
      const { version, members } = readVersionedFile(file, knownFile, 'it is ignored.')
      this.#version = version
      this.#members = members
    } catch (error) {
      if (error instanceof WaiterError && error.code === 'WTR_NEWER_FORMAT') throw error
      log.warn({ err: error, file }, 'cannot read the addresses of the control nodes; restart with --join')
    }
  }

  get all(): readonly MemberAddress[] {
    return this.#members
  }

  /** Returns the members on other hosts. */
  others(hostId: string): readonly MemberAddress[] {
    return this.#members.filter(member => member.hostId !== hostId && member.grpc !== '')
  }

  /** Saves a list of members unless it is stale. @returns whether anything changed */
  take(members: readonly MemberAddress[], version: number): boolean {
    if (version <= this.#version) return false
    this.#set(members, version)
    return true
  }

  /** Replaces the list with the members from a join response. */
  begin(members: readonly MemberAddress[]): void {
    this.#set(members, 0)
  }

  /** Merges another node's list into this one. The newer of two addresses wins. */
  merge(members: readonly MemberAddress[]): void {
    const book = new AddressBook()
    book.setRecorded(this.#members)
    book.learn(members)
    this.#set(book.all, this.#version)
  }

  #set(members: readonly MemberAddress[], version: number): void {
    this.#version = version
    this.#members = members
    try {
      const content = { format: 1, version, members } as const
      writeVersionedFile(this.#file, content)
    } catch (error) {
      this.#log.warn({ err: error, file: this.#file }, 'could not save the addresses of the control nodes')
    }
  }
}
