import { readdirSync } from 'node:fs'
import t from 'tap'

/** Programs start when they are loaded, so only the end-to-end tests run them. */
const ENTRIES = /(?:^|\/)(?:.*-)?main\.ts$/

for (const name of ['api', 'auth', 'cluster', 'leader', 'protocol', 'router', 'server']) {
  t.test(`every module of ${name} loads, so that coverage counts modules without a test`, async t => {
    const source = new URL(`../../${name}/src/`, import.meta.url)
    const files = readdirSync(source, { recursive: true, encoding: 'utf8' }).filter(file => file.endsWith('.ts'))
    const modules = files.filter(file => !ENTRIES.test(file))
    t.ok(modules.includes('index.ts'))
    for (const file of modules) t.ok(await import(new URL(file, source).href), file)
  })
}
