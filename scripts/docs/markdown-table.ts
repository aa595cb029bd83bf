const ROW_LENGTH_MAX = 220

/** Renders a Markdown table. The columns are aligned unless the padding would make the rows too long. */
export function renderTable(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const cells = [head, ...rows].map(row => row.map(cell => cell.replaceAll('|', '\\|')))
  const longest = head.map((_, column) => Math.max(...cells.map(row => row[column]!.length)))
  const isAligned = longest.reduce((sum, width) => sum + width + ' | '.length, 1) <= ROW_LENGTH_MAX
  const widths = isAligned ? longest : longest.map(() => 0)
  const line = (row: readonly string[]): string =>
    `| ${row.map((cell, column) => cell.padEnd(widths[column]!)).join(' | ')} |`
  const [first, ...body] = cells
  return `${[line(first!), line(widths.map(width => '-'.repeat(isAligned ? width : 3))), ...body.map(line)].join('\n')}\n`
}
