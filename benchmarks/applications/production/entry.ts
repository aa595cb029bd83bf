/** The format of a list for the production run. README.md explains each key. */
import {
  type Application,
  FIELDS,
  type Fields,
  matching,
  only,
  parseList,
  REQUEST,
  type Step,
  several,
  TEXT,
} from '../list.ts'

/** A step in the browser. Its actions run in the order of these keys. */
export interface Action {
  readonly open?: string
  readonly fill?: Fields
  readonly click?: string
  readonly press?: string
  readonly see?: string
  readonly websocket?: string
}

export type Steps = readonly (Step | Action)[]

export interface Entry extends Application<Step | Action> {
  readonly secrets?: Fields
  readonly private?: boolean
  readonly setup?: readonly string[]
  readonly printed?: string
  readonly signup?: Steps
  readonly login?: Steps
  readonly session?: readonly Step[]
  readonly protected?: Fields
  readonly 'advice-commands'?: readonly string[]
}

export const KEY_CODES: Readonly<Record<string, number>> = {
  Tab: 9,
  Enter: 13,
  Escape: 27,
  ArrowLeft: 37,
  ArrowUp: 38,
  ArrowRight: 39,
  ArrowDown: 40,
}
export const MODIFIER_BITS: Readonly<Record<string, number>> = { Alt: 1, Control: 2, Shift: 8 }

const KEY = matching(`^((${Object.keys(MODIFIER_BITS).join('|')})\\+)*(${Object.keys(KEY_CODES).join('|')}|[a-z])$`)
const ACTION = only([], { open: TEXT, fill: FIELDS, click: TEXT, press: KEY, see: TEXT, websocket: TEXT })
const STEP = { anyOf: [REQUEST, { ...ACTION, minProperties: 1 }] }

export const isRequest = (step: Step | Action): step is Step => 'path' in step

/** @throws {Error} with the place of the first mistake */
export function parseEntries(text: string): readonly Entry[] {
  const entries = parseList<Entry>(text, STEP, {
    secrets: FIELDS,
    private: { type: 'boolean' },
    setup: several(TEXT),
    printed: TEXT,
    signup: several(STEP),
    login: several(STEP),
    session: several(REQUEST),
    protected: { ...FIELDS, propertyNames: matching('^/') },
    'advice-commands': several(TEXT),
  })
  for (const { name, login, session } of entries) {
    if (login !== undefined && session === undefined)
      throw new Error(`${name} has a login, so it needs the key session, with a request that fails without the login`)
  }
  return entries
}
