/**
 * Creates a logger that writes one line per request to `stdout`, `stderr` or a file. If `output` is undefined, it does
 * nothing and does not build the line.
 */
export function createRequestLog(output: string | undefined): (line: () => string) => void {
  if (output === undefined) return () => undefined
  if (output === 'stdout' || output === 'stderr') {
    const stream = process[output]
    return line => void stream.write(`${line()}\n`)
  }
  const { appendFileSync } = process.getBuiltinModule('node:fs')
  return line => appendFileSync(output, `${line()}\n`)
}
