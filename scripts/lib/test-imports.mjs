// Loaded with `--import` before a test file: `import t from 'tap'` gets the output of `build-test-bundles.mjs`.
import { registerHooks } from 'node:module'

/** tap leaves files below `node_modules/@tapjs` out of the stack of a failure. */
export const TAP_BUNDLE = new URL('../../node_modules/.cache/node_modules/@tapjs/bundle.mjs', import.meta.url).href

registerHooks({
  resolve: (specifier, context, nextResolve) =>
    specifier === 'tap' ? { url: TAP_BUNDLE, format: 'module', shortCircuit: true } : nextResolve(specifier, context),
})
// Programs that the test forks run without this file.
process.execArgv = process.execArgv.filter(flag => flag !== `--import=${import.meta.url}`)
