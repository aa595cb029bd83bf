import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { StartedWaiter } from '@waiter/testkit'
import type { Facts } from './facts.ts'

/** One release, running. */
export interface Subject {
  readonly waiter: StartedWaiter
  /** The folder with its `packages`. */
  readonly programs: string
  /** The home and working directory of its command. */
  readonly directory: string
}

/** One request, command or other observation. Both releases get the same probes in the same order. */
export interface Probe {
  readonly name: string
  /** The probe changes nothing, so it may be repeated until both releases have reached the same state. */
  readonly isRepeatable: boolean
  observe(subject: Subject): Promise<Facts>
}

/** Imports a source file of the subject's release. */
export function importFrom<Module>({ programs }: Subject, file: string): Promise<Module> {
  return import(pathToFileURL(join(programs, 'packages', file)).href)
}
