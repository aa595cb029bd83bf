// Loaded with `--import` before Waiter's programs. For every import statement, Node looks at the file system and parses a
// package.json. A router has some 2,000 such statements, and these shortcuts save a fifth of its start.
import { flushCompileCache, registerHooks } from 'node:module'

const RELATIVE_FILE = /^\.\.?\/.*\.[jt]s$/
/** Waiter's own packages exist once, so their names mean the same file for every importer. */
const ownPackages = new Map()
/** Zod imports its messages in 60 languages from this file. Waiter uses only English, which Zod imports directly. */
const ZOD_LOCALES = '/node_modules/zod/v4/locales/index.js'
const EMPTY_MODULE = { url: 'data:text/javascript,', format: 'module', shortCircuit: true }
/**
 * Node keeps each file of the compile cache in memory until a flush, and malloc does not return that memory afterwards.
 * With frequent flushes it is reused, which saves 5 MiB in each process.
 */
const IMPORTS_PER_FLUSH = 20
let imports = 0
/** `npm test` starts the programs from bundles. This maps the URL of a source to that of its bundle. */
const bundles = new Map(Object.entries(JSON.parse(process.env.TEST_BUNDLES ?? '{}')))

registerHooks({
  resolve(specifier, context, nextResolve) {
    if (++imports % IMPORTS_PER_FLUSH === 0) flushCompileCache()
    if (bundles.has(specifier)) return { url: bundles.get(specifier), format: 'module', shortCircuit: true }
    // `require` has other rules, and a cache of its own.
    if (!context.conditions.includes('import')) return nextResolve(specifier, context)
    if (RELATIVE_FILE.test(specifier)) {
      const format = specifier.endsWith('.ts') ? 'module-typescript' : undefined
      const url = new URL(specifier, context.parentURL).href
      return url.endsWith(ZOD_LOCALES) ? EMPTY_MODULE : { url, format, shortCircuit: true }
    }
    if (!specifier.startsWith('@waiter/')) return nextResolve(specifier, context)
    if (!ownPackages.has(specifier)) ownPackages.set(specifier, nextResolve(specifier, context))
    return { ...ownPackages.get(specifier), shortCircuit: true }
  },
})
