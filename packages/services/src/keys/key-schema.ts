import type { TokenKey } from './key-table.ts'

/** Returns a key's description without Markdown, for tools such as `kubectl explain` that print it as it is. */
export function plainAbout({ about }: Pick<TokenKey, 'about'>): string {
  return about.replaceAll(/\[([^\]]*)\]\([^)]*\)/g, '$1').replaceAll('`', '')
}

/** Returns the JSON Schema of a map that may have these keys. It states no defaults, because clusters can change them. */
export function schemaOfKeys(keys: readonly TokenKey[]): object {
  const describe = (key: TokenKey): object => ({
    description: plainAbout(key),
    ...key.check.schema,
    'x-since': key.since,
  })
  return { type: 'object', properties: Object.fromEntries(keys.map(key => [key.name, describe(key)])) }
}
