/**
 * Checks what has run. The application writes `begin`, `end`, `fail`, `serve` and `overlap`, each with its code. The owner
 * adds `retry` to ask for an unfinished migration again, and `repeatable` if the migrations so far may run again.
 */
export function* findJournalFaults(lines: readonly string[], hasMigration: boolean): Generator<string> {
  const ended = new Set<string>()
  let begun = new Set<string>()
  let repeatable = new Set<string>()
  for (const line of lines) {
    const [event, code = '', role] = line.split(' ')
    if (event === 'overlap') yield `"${role}" of code ${code} ran beside a migration or a single instance.`
    if (event === 'begin' && begun.has(code) && !repeatable.has(code)) yield `The migration of code ${code} ran twice.`
    if (event === 'serve' && hasMigration && !ended.has(code)) yield `Code ${code} served without its migration.`
    if (event === 'begin') begun.add(code)
    if (event === 'end') ended.add(code)
    if (event === 'fail') begun.delete(code)
    if (event === 'retry') begun = begun.intersection(ended)
    if (event === 'repeatable') repeatable = new Set(begun)
  }
}
