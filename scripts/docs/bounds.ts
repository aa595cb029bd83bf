/** The rules for the number of instances, inside a page that people write. */

import { LAST_INSTANCE_RULES, POLICY_RULES, TOTAL_RULES } from '@waiter/scaling'
import { withGeneratedPart } from './generated-part.ts'
import { renderTable } from './markdown-table.ts'

const GROUPS = [
  ['These rules apply to the total number of instances, including the replacements for expired ones:', TOTAL_RULES],
  [
    'The rules `sessions`, `keep-warm` and `busy-check` keep a last instance that would otherwise stop. They apply only if that\n' +
      'instance has been healthy at some time. They also postpone the deletion of the service.\n\n' +
      'If the kept instance expires, `sessions` and `keep-warm` start a replacement, unless a newer version has superseded the\n' +
      'service. `busy-check` starts no replacement, but the expired instance may finish its job.',
    LAST_INSTANCE_RULES,
  ],
  [
    'The policy chooses its target within these rules, and then adds the replacements for expired instances:',
    POLICY_RULES,
  ],
] as const

/** Puts today's rules in the place of those in `page`. */
export function withBounds(page: string): string {
  const groups = GROUPS.map(([lead, rules]) => {
    const rows = rules.map(({ name, summary }) => [`\`${name}\``, summary])
    return `${lead}\n\n${renderTable(['rule', 'number of instances'], rows)}`
  })
  return withGeneratedPart(page, 'packages/scaling/src/bounds/rules.ts', groups.join('\n'))
}
