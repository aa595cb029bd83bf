/** Returns a `subject-regex` for the addresses of these domains. It needs no quotes in YAML. */
export function patternOfDomains(domains: readonly string[]): string {
  const names = [...new Set(domains)].map(domain => domain.replaceAll('.', '[.]'))
  return `([a-zA-Z0-9._+'-]+)@(${names.join('|')})`
}
