// Loaded with `--import` before Waiter's programs. For every import statement, Node looks at the file system and parses a
// package.json. A router has some 2,000 such statements, and these two shortcuts save a fifth of its start.
import { registerHooks } from 'node:module'

const RELATIVE_FILE = /^\.\.?\/.*\.[jt]s$/
/** Waiter's own packages exist once, so their names mean the same file for every importer. */
const ownPackages = new Map()

registerHooks({
  resolve(specifier, context, nextResolve) {
    // `require` has other rules, and a cache of its own.
    if (!context.conditions.includes('import')) return nextResolve(specifier, context)
    if (RELATIVE_FILE.test(specifier)) {
      const format = specifier.endsWith('.ts') ? 'module-typescript' : undefined
      return { url: new URL(specifier, context.parentURL).href, format, shortCircuit: true }
    }
    if (!specifier.startsWith('@waiter/')) return nextResolve(specifier, context)
    if (!ownPackages.has(specifier)) ownPackages.set(specifier, nextResolve(specifier, context))
    return { ...ownPackages.get(specifier), shortCircuit: true }
  },
})
