/** A process that becomes the service's user, and puts the files of the archive on its input in their places. */
import { execFileSync } from 'node:child_process'
import { dropRights, type UserIdentity } from '@waiter/drivers/process-parts'
import type { RecoveryState } from '@waiter/services/data'
import { makeEmpty, remove } from '../kept/trees.ts'
import { type PutBackPlaces, putBack } from './put-back.ts'

const MESSAGE_CHARS_MAX = 500

export interface PutBackJob extends PutBackPlaces {
  readonly identity: UserIdentity | null
}

function carryOut(job: PutBackJob): RecoveryState {
  dropRights(job.identity)
  try {
    execFileSync('tar', ['-xf', '-'], { cwd: makeEmpty(job.from), stdio: ['inherit', 'ignore', 'pipe'] })
    return putBack(job)
  } catch (error) {
    return { state: 'failed', message: (error as Error).message.trim().slice(0, MESSAGE_CHARS_MAX) }
  } finally {
    remove(job.from)
  }
}

process.stdout.write(JSON.stringify(carryOut(JSON.parse(process.argv[2] ?? ''))))
