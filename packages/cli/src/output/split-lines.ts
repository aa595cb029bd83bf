/** Joins pieces of text into lines. An unfinished line is passed on once it is longer than `charsMax`. */
export function splitLines(charsMax: number, take: (line: string) => void): { write(text: string): void; end(): void } {
  let rest = ''
  const end = (): void => {
    if (rest !== '') take(rest)
    rest = ''
  }
  const write = (text: string): void => {
    const lines = (rest + text).split('\n')
    rest = lines.pop() ?? ''
    for (const line of lines) take(line)
    if (rest.length > charsMax) end()
  }
  return { write, end }
}
