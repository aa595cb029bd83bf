import { execFile } from 'node:child_process'
import { existsSync, globSync, readFileSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { promisify } from 'node:util'
import { brotliDecompressSync } from 'node:zlib'
import { SETTINGS_SHAPE, settingsSchema } from '@waiter/server'
import { findTokenKeyProblems } from '@waiter/services'
import { startWaiter } from '@waiter/testkit'
import t from 'tap'
import { parseAllDocuments } from 'yaml'
import { missingLines, readExamples } from '../support/console-examples.ts'
import { long } from '../support/long-tests.ts'
import { archiveOf, RELEASES } from '../support/released.ts'

/** Longer than any example takes; a hanging one fails the test instead of stopping it. */
const EXAMPLE_TIMEOUT_MS = 90_000

/** The size of docs/reference. To make room, replace a repeated fact by a link, or move internals to the README of their package. */
const REFERENCE_WORDS_MAX = 135_000

/** Commands that are run; all else in a console block is for people. */
const IS_RUN = /^(?:curl|waiter) /
/** `waiter` as it is after `npm link`. */
const BIN = resolve('packages/cli/bin/waiter.mjs')
/** The relative target of `[text](target)`, or of a definition `[name]: target`. */
const LINK_TARGET = /(?<=\]\()(?!\w+:)[^)\s]+(?=\))|(?<=^\[[^\]\n]+\]: )(?!\w+:)\S+/gm

for (const file of ['docs/reference/api.md', 'docs/reference/cli.md']) {
  t.test(`the examples of ${file} work as documented`, long(), async t => {
    const examples = readExamples(readFileSync(file, 'utf8')).filter(example => IS_RUN.test(example.command))
    t.ok(examples.length > 0, 'there are examples')
    const waiter = await startWaiter()
    t.teardown(() => waiter.stop())
    const config = join(
      t.testdir({ 'waiter.json': JSON.stringify({ clusters: [{ name: 'local', url: waiter.url }] }) }),
      'waiter.json',
    )
    for (const { command, output } of examples) {
      const local = command.replaceAll('127.0.0.1:9091', `127.0.0.1:${waiter.port}`)
      const program = `waiter() { '${process.execPath}' '${BIN}' --config '${config}' "$@"; }\n${local}`
      const { stdout } = await promisify(execFile)('bash', ['-c', program], { timeout: EXAMPLE_TIMEOUT_MS })
      t.strictSame(missingLines(output, stdout), [], `${command.split('\n', 1)[0]} prints:\n${stdout}`)
    }
  })
}

t.test('each configuration in the manual is valid', async t => {
  const isSetting = (key: string): boolean => key in (SETTINGS_SHAPE.properties ?? {})
  const examples = globSync('docs/*/*.md')
    .flatMap(readYamlBlocks)
    .filter(({ value }) => Object.keys(value).some(isSetting))
  t.ok(examples.length > 20)
  for (const { page, value } of examples) t.strictSame(settingsSchema.safeParse(value).error?.issues ?? [], [], page)
})

t.test('the tokens on the pages about pods are valid', async t => {
  const examples = ['docs/operations/kubernetes-stops.md', 'docs/reference/pods.md']
    .flatMap(readYamlBlocks)
    .filter(({ value }) => !('scheduler-config' in value))
  t.ok(examples.length > 5)
  for (const { page, value } of examples) t.strictSame(findTokenKeyProblems(value), [], page)
})

t.test('all links in the documents resolve', t => {
  const pages = globSync([
    '*.md',
    'docs/**/*.md',
    'packages/*/*.md',
    'packages/*/src/**/*.md',
    'benchmarks/README.md',
    'benchmarks/*/*.md',
    'deploy/README.md',
    'deploy/*/README.md',
    'test/*/README.md',
  ])
  t.ok(pages.length > 20)
  const broken: string[] = []
  for (const page of pages) {
    const text = readFileSync(page, 'utf8').replaceAll(/^```.*?^```|`[^`\n]*`/gms, '')
    for (const [target] of text.matchAll(LINK_TARGET)) {
      const [path = '', anchor] = target.split('#')
      const file = path === '' ? page : join(dirname(page), path)
      const place = anchor !== undefined && file.endsWith('.md') ? `${file}#${anchor}` : file
      if (!isInManual(place)) broken.push(`${page}: ${target}`)
    }
  }
  t.strictSame(broken, [])
  t.end()
})

t.test('the pages that messages, comments and configuration files name exist', async t => {
  const files = globSync(['packages/*/src/**/*.ts', 'scripts/**/*.{ts,mjs}', 'deploy/**/*.{yaml,txt,tpl}'])
  const named = files.flatMap(file => listNamedPages(readFileSync(file, 'utf8')).map(target => ({ file, target })))
  t.ok(named.length > 20)
  t.strictSame(
    named.filter(({ target }) => !isInManual(target)),
    [],
  )
})

t.test('each page that a released version names exists, or the index says where it has gone', async t => {
  const index = readFileSync('docs/README.md', 'utf8')
  for (const release of RELEASES) {
    const sources = brotliDecompressSync(readFileSync(archiveOf(release, 'programs'))).toString()
    const named = listNamedPages(sources.replaceAll(/^\s*(?:\/?\*|\/\/).*$/gm, ''))
    t.ok(named.length > 0, `${release} names pages`)
    const lost = named.filter(target => !isInManual(target) && !index.includes(`| \`${target.split('#')[0]}\` `))
    t.strictSame([...new Set(lost)], [], release)
  }
})

t.test('the index of the manual links to every page', async t => {
  const index = readFileSync('docs/README.md', 'utf8')
  const unlisted = globSync('*/*.md', { cwd: 'docs' }).filter(page => !index.includes(`](${page})`))
  t.strictSame(unlisted, [])
})

t.test('no table row of the manual is longer than 220 characters', async t => {
  const rows = globSync(['*.md', 'docs/**/*.md']).flatMap(page =>
    [...readFileSync(page, 'utf8').matchAll(/^\|.{220,}/gm)].map(([row]) => `${page}: ${row.slice(0, 60)}`),
  )
  t.strictSame(rows, [])
})

t.test('the reference stays within its budget of words', async t => {
  const pages = globSync('docs/reference/*.md').map(page => readFileSync(page, 'utf8'))
  const words = pages.join('\n').match(/\S+/g) ?? []
  t.ok(pages.length > 20)
  t.ok(words.length <= REFERENCE_WORDS_MAX, `it has ${words.length} words, and may have ${REFERENCE_WORDS_MAX}`)
})

/** Parses the YAML blocks of a page. A digest that the page has shortened gets its full length. */
function readYamlBlocks(page: string): readonly { page: string; value: Record<string, unknown> }[] {
  const text = readFileSync(page, 'utf8').replaceAll(/([0-9a-f]{8})…/g, (_, start: string) => start.repeat(8))
  const blocks = [...text.matchAll(/^```yaml\n(.*?)^```/gms)]
  return blocks.flatMap(([, block = '']) => parseAllDocuments(block).map(one => ({ page, value: one.toJS() })))
}

/** Finds paths such as `docs/reference/cli.md#log-in`. */
function listNamedPages(text: string): readonly string[] {
  return text.match(/\bdocs\/[a-z/-]+\.md(?:#[a-z0-9-]+)?/g) ?? []
}

function isInManual(target: string): boolean {
  const [file = '', anchor] = target.split('#')
  return existsSync(file) && (anchor === undefined || anchorsOf(file).includes(anchor))
}

/** Returns the anchors that GitHub generates for the headings of a page. */
function anchorsOf(file: string): readonly string[] {
  const headings = readFileSync(file, 'utf8').matchAll(/^#+ (.*)$/gm)
  return [...headings].map(([, text = '']) =>
    text
      .toLowerCase()
      .replaceAll(/[^\p{L}\p{N} _-]/gu, '')
      .replaceAll(' ', '-'),
  )
}
