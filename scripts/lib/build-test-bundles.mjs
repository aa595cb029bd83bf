// Runs on the pinned Node. Loading hundreds of modules costs more than most tests, and more than the rest of Waiter's
// start. So this program joins those of tap, and those of each program. It prints the value of `TEST_BUNDLES`.
import { mkdirSync, renameSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { build } from 'rolldown'
import { ROOT } from './install.mjs'
import { TAP_BUNDLE } from './test-imports.mjs'

const PROGRAMS = {
  cli: 'packages/cli/src/main.ts',
  server: 'packages/server/src/main.ts',
  control: 'packages/server/src/process/control-main.ts',
  router: 'packages/server/src/process/router-main.ts',
}

const LOCATION = /import\.meta\.(?:url|filename|dirname)|(?<=\()__dirname\b|(?<=\$\{)__dirname\b/
/** Some modules look for files beside their own. */
const keepLocations = {
  name: 'keep-locations',
  transform: {
    filter: { code: /import\.meta|__dirname/ },
    handler: (code, path) => code.replace(new RegExp(LOCATION, 'g'), name => JSON.stringify(locate(name, path))),
  },
}
const COMMON = { platform: 'node', plugins: [keepLocations], write: false }

const [, ...programs] = await Promise.all([bundleTap(), ...Object.entries(PROGRAMS).map(bundleProgram)])
console.log(JSON.stringify(Object.fromEntries(programs)))

function locate(name, path) {
  if (name.endsWith('url')) return pathToFileURL(path)
  return name.endsWith('dirname') ? dirname(path) : path
}

async function bundleTap() {
  const { output } = await build({
    ...COMMON,
    input: 'tap',
    resolve: { alias: { 'async-hook-domain': fileURLToPath(new URL('test-domain.mjs', import.meta.url)) } },
    // An `import` of a built-in module also loads all its lazy parts, and `require` does not.
    output: { format: 'cjs', exports: 'named', strict: true, codeSplitting: false, comments: false },
  })
  replaceFile(
    fileURLToPath(TAP_BUNDLE),
    `import { createRequire as createBundleRequire } from 'node:module'
const bundle = {}
;((exports, require, __filename, __dirname) => {
${output[0].code}
})(bundle, createBundleRequire(import.meta.url), import.meta.filename, import.meta.dirname)
export default bundle.default
`,
  )
}

/** @returns the URLs of the source and of its bundle */
async function bundleProgram([name, source]) {
  const folder = join(ROOT, 'node_modules/.cache/test-programs', name)
  const { output } = await build({
    ...COMMON,
    input: source,
    // The control process imports the program of the fork server, which must not run there.
    transform: { define: { 'import.meta.main': 'false' } },
    checks: { ineffectiveDynamicImport: false },
    output: { entryFileNames: 'program.mjs', chunkFileNames: '[name].mjs', keepNames: true, comments: false },
  })
  for (const { fileName, code } of output) replaceFile(join(folder, fileName), code)
  return [pathToFileURL(join(ROOT, source)), pathToFileURL(join(folder, 'program.mjs'))]
}

/** Another `npm test` may be reading the file. */
function replaceFile(file, text) {
  const draft = `${file}.${process.pid}`
  mkdirSync(dirname(file), { recursive: true })
  writeFileSync(draft, text)
  renameSync(draft, file)
}
