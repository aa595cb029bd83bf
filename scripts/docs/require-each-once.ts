/** Throws unless the groups in `file` list each of the names once, so that a page cannot lose a new key. */
export function requireEachOnce(names: readonly string[], grouped: readonly string[], file: string): void {
  const wrong = [...new Set([...names, ...grouped])].filter(
    name => !names.includes(name) || grouped.filter(one => one === name).length !== 1,
  )
  if (wrong.length > 0) throw new Error(`${file} must list each existing key once. Check ${wrong.join(', ')}.`)
}
