import type { StepRecord } from '@waiter/applications'
import type { LeaderWriter } from '@waiter/base'
import { STORE_PREFIXES } from '@waiter/services'
import type { StoreMirror } from '@waiter/store/port'
import type { LeaderState } from '../state/leader-state.ts'

/** The leader's copy of the records of release steps. It shows only what the store has confirmed. */
export class StepStore {
  readonly mirror: StoreMirror<StepRecord>
  readonly #writer: LeaderWriter

  constructor(state: LeaderState, onChange: (token: string) => void) {
    const prefix = STORE_PREFIXES.releaseSteps
    this.mirror = state.openMirror({ prefix, parse, onChange })
    this.#writer = state.openWriter(prefix, 'token', this.mirror)
  }

  find(token: string): StepRecord | undefined {
    return this.mirror.find(token)
  }

  /** @param change gets the stored record, and is called again after a conflict or a failure */
  update(token: string, change: (record: StepRecord | undefined) => StepRecord | undefined): Promise<void> {
    return this.#writer.update(token, text => JSON.stringify(change(text === undefined ? undefined : parse(text))))
  }
}

function parse(text: string): StepRecord {
  return JSON.parse(text) as StepRecord
}
