/**
 * Checks what has run. The application writes `begin`, `end`, `fail`, `serve` and `overlap`, each with its code. The owner
 * adds `retry` to ask for an unfinished migration again, and `repeatable` if the migrations so far may run again.
 *
 * @param runsMax how often a migration may begin. A release line in `cmd` runs once on each host.
 */
export function* findJournalFaults(lines: readonly string[], hasMigration: boolean, runsMax = 1): Generator<string> {
  const ended = new Set<string>()
  let begun: string[] = []
  let repeatable = new Set<string>()
  for (const line of lines) {
    const [event, code = '', role] = line.split(' ')
    if (event === 'overlap') yield `"${role}" of code ${code} ran beside a migration or a single instance.`
    const isRepeated = begun.filter(one => one === code).length >= runsMax && !repeatable.has(code)
    if (event === 'begin' && isRepeated) yield `The migration of code ${code} ran twice.`
    if (event === 'serve' && hasMigration && !ended.has(code)) yield `Code ${code} served without its migration.`
    if (event === 'begin') begun.push(code)
    if (event === 'end') ended.add(code)
    if (event === 'fail') begun = begun.filter(one => one !== code)
    if (event === 'retry') begun = begun.filter(one => ended.has(one))
    if (event === 'repeatable') repeatable = new Set(begun)
  }
}
