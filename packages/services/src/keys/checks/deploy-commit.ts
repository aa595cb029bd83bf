import { isJsonObject } from '../../values/json.ts'
import { nameText, TEXT_SCHEMA, withSchema } from '../../values/value-checks.ts'

/** Matches the ids of repositories with SHA-1 and with SHA-256. */
export const COMMIT_ID: RegExp = /^(?:[0-9a-f]{40}|[0-9a-f]{64})$/
export const SUBJECT_CHARS_MAX = 200

const checkText = nameText(SUBJECT_CHARS_MAX)
const FIELDS = { id: TEXT_SCHEMA, modified: { type: 'boolean' }, release: TEXT_SCHEMA, subject: TEXT_SCHEMA } as const

/** `release` names the release that was made from the commit. */
export const checkDeployCommit = withSchema<
  Readonly<Record<'id' | 'release' | 'subject', string> & { modified: boolean }>
>({ type: 'object', required: Object.keys(FIELDS), properties: FIELDS }, (value, name) => {
  const { id, modified, release, subject, ...others } = isJsonObject(value) ? value : {}
  const isValid =
    typeof id === 'string' &&
    COMMIT_ID.test(id) &&
    typeof modified === 'boolean' &&
    checkText(release, name) === undefined &&
    (subject === '' || checkText(subject, name) === undefined) &&
    Object.keys(others).length === 0
  return isValid
    ? undefined
    : `${name} must be a map of id, modified, release and a subject of at most ${SUBJECT_CHARS_MAX} characters.`
})
