const HINTS: readonly (readonly [RegExp, string])[] = [
  [/^\s*```/, 'remove the Markdown fence'],
  [/^\s*\/[/*]/, 'remove the comment'],
  [/[\u00A0\u202F]/, 'replace the no-break space with an ordinary one'],
  [/[“”„‘’]/, 'replace the typographic quotes with straight ones'],
]

/** Returns advice for an unparsable line of JSON or YAML, if it has a typical artifact of copying from a web page. */
export function syntaxHint(line: string): string | undefined {
  return HINTS.find(([pattern]) => pattern.test(line))?.[1]
}

/** Appends the advice from `syntaxHint` to a parser's error message. Lines count from 1. */
export function withSyntaxHint(message: string, text: string, line: number): string {
  const hint = syntaxHint(text.split('\n')[line - 1] ?? '')
  return hint === undefined ? message : `${message} (${hint})`
}
