/** The configuration schema as a page. */
import { SETTINGS_SHAPE, type SettingShape } from '@waiter/server'
import { renderTable } from './markdown-table.ts'
import { requireEachOnce } from './require-each-once.ts'
import { MAIN_SETTINGS, SECTION_GROUPS } from './setting-groups.ts'

const INTRODUCTION = `# Configuration

Waiter reads its configuration from the YAML file of \`waiter up --config FILE\`. Every key is optional. An unknown key is an error that names its line.

\`\`\`yaml
port: 8080
hostname: [waiter.example.com]
scaling: { capacity: { mem: 8192 } }
service-description-defaults: { concurrency-level: 10, health-check-url: /healthz }
\`\`\`
`

const SOURCES = `## Where a value comes from

A value can come from several places. Later ones win:

1. the defaults below,
2. the YAML file of \`--config FILE\`,
3. environment variables,
4. the command line (\`--port\`).

\`GET /settings\` shows the configuration in force, without keys that are marked as _secret_.

### Environment variables

The name of a variable is \`WAITER_\`, followed by the key in capitals. Write \`_\` for \`-\`, write \`__\` between
levels, and leave out a \`?\` at the end of a key:

\`\`\`sh
WAITER_PORT=8080
WAITER_SCALING__DECISION_FLOOR_MS=50
WAITER_HOSTNAME='[a.example.com, b.example.com]'
WAITER_PASSWORD_STORE_CONFIG__CONFIGURED__PASSWORDS_FILE=/run/secrets/waiter
\`\`\`

- The value replaces the one in the file. It is read as YAML, unless the key takes text.
- With \`_FILE\` at the end, the variable names a file with the value (at most 64 KiB). Use this for secrets.
- If a section has both a key \`x\` and a key \`x-file\`, the variable \`…X_FILE\` sets \`x\`, by the rule above. For example,
  \`…KUBERNETES__ACCESS_FILE\` sets \`kubernetes.access\` to the content of the named file. Set \`kubernetes.access-file\` in the
  YAML file instead. If there is no key \`x\`, the variable sets \`x-file\`: \`WAITER_ACME__CA_FILE\` sets \`acme.ca-file\`.
- A variable without a matching key is an error. But Waiter ignores the variables that it gives to its own instances,
  those of the \`waiter\` command, such as \`WAITER_URL\`, and those that Kubernetes sets for a Service whose name is
  \`waiter\` or begins with \`waiter-\`.

<!-- Generated from packages/server/src/config/schema.ts by npm run gen:docs -->
`

const HEAD = ['key', 'type', 'default', 'meaning']
/** A longer meaning has only its first sentence in the table; the others follow below it. */
const CELL_LENGTH_MAX = 130

interface Row {
  readonly key: string
  readonly type: string
  readonly fallback: string
  readonly meaning: string
}

export function renderConfiguration(): string {
  return renderPage(SETTINGS_SHAPE)
}

function renderPage(shape: SettingShape): string {
  const entries = Object.entries(shape.properties ?? {})
  const plain = entries.filter(([, one]) => one.properties === undefined)
  const sections = new Map(entries.filter(([, one]) => one.properties !== undefined))
  const grouped = SECTION_GROUPS.flatMap(({ names }) => names)
  requireEachOnce([...sections.keys()], grouped, 'scripts/docs/setting-groups.ts')
  const parts = [
    INTRODUCTION,
    renderMain(entries.flatMap(([key, one]) => rowsOf(key, one))),
    SOURCES,
    `## Top level\n\n${renderRows(plain.flatMap(([key, one]) => rowsOf(key, one)))}`,
    ...SECTION_GROUPS.flatMap(({ title, names }) => [
      `## ${title}\n`,
      ...names.map(key => renderSection(key, sections.get(key)!)),
    ]),
  ]
  return `${parts.join('\n').trimEnd()}\n`
}

function renderMain(rows: readonly Row[]): string {
  const cells = MAIN_SETTINGS.map(([path, wish]) => {
    const row = rows.find(({ key }) => key === path)
    if (row === undefined) throw new Error(`the configuration has no key ${path}`)
    const [section, inner] = path.split('.')
    return [`[\`${path}\`](#${inner === undefined ? 'top-level' : section})`, row.fallback, wish]
  })
  return `## The keys that most servers need

A dot separates the levels of the file: \`scaling.capacity.mem\` means \`scaling: { capacity: { mem: … } }\`.
The rest of this page lists all keys by purpose.

${renderTable(['key', 'default', 'set it in order to'], cells)}`
}

function renderSection(key: string, { description, properties = {} }: SettingShape): string {
  const rows = Object.entries(properties).flatMap(([name, inner]) => rowsOf(name, inner))
  return `### \`${key}\`\n\n${description}\n\n${renderRows(rows)}`
}

function renderRows(rows: readonly Row[]): string {
  const notes: string[] = []
  const cells = rows.map(({ key, type, fallback, meaning }) => {
    const [first, more] = meaning.length > CELL_LENGTH_MAX ? splitSentence(meaning) : [meaning, '']
    if (more !== '') notes.push(`- **\`${key}\`:** ${more}\n`)
    return [`\`${key}\``, type, fallback, first]
  })
  return `${renderTable(HEAD, cells)}${notes.length > 0 ? `\n${notes.join('')}` : ''}`
}

function splitSentence(text: string): readonly [first: string, more: string] {
  const end = text.indexOf('. ')
  return end < 0 ? [text, ''] : [`${text.slice(0, end)}.`, text.slice(end + 2)]
}

function rowsOf(key: string, shape: SettingShape): Row[] {
  if (shape.description === undefined) throw new Error(`the key ${key} has no description`)
  if (shape.properties !== undefined) {
    const inner = Object.entries(shape.properties).flatMap(([name, one]) => rowsOf(`${key}.${name}`, one))
    return [{ key, type: 'map', fallback: '', meaning: shape.description }, ...inner]
  }
  const meaning = shape.secret === true ? `_Secret._ ${shape.description}` : shape.description
  return [{ key, type: typeOf(shape), fallback: fallbackOf(shape), meaning }]
}

function typeOf(shape: SettingShape): string {
  if (shape.anyOf !== undefined) return shape.anyOf.map(typeOf).join(' or ')
  const values = shape.const !== undefined ? [shape.const] : shape.enum
  if (values !== undefined) return values.map(value => `\`${value}\``).join(', ')
  if (shape.type === 'integer') return rangeOf(shape)
  if (shape.type === 'array') return typeof shape.items === 'object' ? `list of ${typeOf(shape.items)}` : 'list'
  if (shape.type === 'object') return 'map'
  return shape.type === 'string' ? 'text' : (shape.type ?? 'anything')
}

function rangeOf({ minimum, maximum }: SettingShape): string {
  const hasMaximum = maximum !== undefined && maximum !== Number.MAX_SAFE_INTEGER
  return `whole number ${hasMaximum ? `${minimum} to ${maximum}` : `≥ ${minimum}`}`
}

function fallbackOf(shape: SettingShape): string {
  return shape.default === undefined ? '' : `\`${JSON.stringify(shape.default)}\``
}
