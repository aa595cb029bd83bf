/**
 * A relay outlasts the process that has started it. So an empty file names each relay and the process that it serves, and the
 * next process of Waiter goes on watching them.
 */
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { attempt } from '@waiter/base'
import { readStartTicks } from './start-ticks.ts'

const SUFFIX = '.relay'
const CHECK_MS = 1_000

/** Returns the path of the note, even if the disk has no room for it. */
export function noteRelay(directory: string, relayPid: number, userPid: number): string {
  const fields = [relayPid, userPid].flatMap(pid => [pid, readStartTicks(pid) ?? 0])
  const note = join(directory, [readBootId(), ...fields].join('.') + SUFFIX)
  attempt(() => {
    mkdirSync(directory, { recursive: true, mode: 0o700 })
    writeFileSync(note, '')
  })
  return note
}

/** Kills the process whose relay has ended, so that a new one gets working links, and no other account gets its calls. */
export function endUserOf(note: string): void {
  const { user } = readNote(note)
  // The process may have ended, and the file may be gone.
  if (user.isRunning()) attempt(() => process.kill(user.pid, 'SIGKILL'))
  attempt(() => rmSync(note))
}

/** Watches the relays that earlier processes have started, until the last one has ended. */
export function watchEarlierRelays(directory: string, signal: AbortSignal): void {
  const names = attempt(() => readdirSync(directory)) ?? []
  const relays = new Map(
    names.filter(name => name.endsWith(SUFFIX)).map(name => [join(directory, name), readNote(name).relay]),
  )
  const check = (): void => {
    if (signal.aborted) return
    for (const [note, relay] of relays) {
      if (relay.isRunning()) continue
      endUserOf(note)
      relays.delete(note)
    }
    if (relays.size > 0) setTimeout(check, CHECK_MS).unref()
  }
  check()
}

function readNote(note: string) {
  const [bootId, ...fields] = basename(note).split('.')
  const isOfThisBoot = bootId === readBootId()
  const readProcess = (at: number) => {
    const [pid, startTicks] = [Number(fields[at]), fields[at + 1] ?? '']
    return { pid, isRunning: () => isOfThisBoot && readStartTicks(pid) === startTicks }
  }
  return { relay: readProcess(0), user: readProcess(2) }
}

/** A pid and a start time name a process only within one boot. */
function readBootId(): string | undefined {
  return attempt(() => readFileSync('/proc/sys/kernel/random/boot_id', 'latin1').trim())
}
