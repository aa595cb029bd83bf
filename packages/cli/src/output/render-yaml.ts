import { Document, type ScalarTag, visit } from 'yaml'
import { printable } from './printable.ts'

/** YAML 1.1 takes these for line breaks, or forbids them. */
const NEEDS_ESCAPE = /[\u2028\u2029\uFEFF\uFFFE\uFFFF]/g
/** What PyYAML misreads without quotes, and the option `compat` does not quote. */
const NEEDS_QUOTES = /^(?:=|<<|\s*)$|\t|^\d{4}-\d\d?-\d/

/** YAML 1.1 takes `1e-7` for text, and `1.0e-7` for a number. */
const EXPONENT: ScalarTag = {
  tag: 'tag:yaml.org,2002:float',
  default: true,
  test: /^-?\de[+-]\d+$/,
  identify: value => typeof value === 'number' && /^-?\de/.test(String(value)),
  resolve: Number,
  stringify: ({ value }) => String(value).replace('e', '.0e'),
}

/** YAML that readers of versions 1.1 and 1.2 understand alike. */
export function renderYaml(data: unknown): string {
  const document = new Document(data, {
    aliasDuplicateObjects: false,
    compat: 'yaml-1.1',
    customTags: tags => [EXPONENT, ...tags],
  })
  visit(document, {
    Scalar: (_, scalar) => {
      const { value } = scalar
      // Escapes such as `\u009b` work only in double quotes.
      if (typeof value === 'string' && (escaped(value) !== value || NEEDS_QUOTES.test(value)))
        scalar.type = 'QUOTE_DOUBLE'
    },
  })
  return escaped(document.toString({ lineWidth: 0, doubleQuotedAsJSON: true })).replace(/\n$/, '')
}

function escaped(text: string): string {
  return printable(text).replaceAll(NEEDS_ESCAPE, character => `\\u${character.charCodeAt(0).toString(16)}`)
}
