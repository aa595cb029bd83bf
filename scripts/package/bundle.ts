/** Bundles the `waiter` command, the server and their libraries into `dist`. */
import { mkdirSync, readdirSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { basename, dirname, join, relative, resolve } from 'node:path'
import { build, type Plugin } from 'rolldown'
import { renderBillOfMaterials } from './bill-of-materials.ts'
import { listLibraries } from './bundled-libraries.ts'
import { renderLicenses } from './licenses.ts'
import { ROOT, readJson } from './workspaces.ts'

const DIST = join(ROOT, 'dist')
/** A running Waiter loads the chunks of its own build on demand, so they outlive later builds for this long. */
const OLD_CHUNKS_KEPT_MS = 7 * 24 * 3_600_000
const PAGE_LIBRARIES = ['preact', 'uplot'].map(name => join(ROOT, 'node_modules', name, 'package.json'))
const UNUSED_LIBRARY = /\/node_modules\/(?:undici|@grpc\/proto-loader)\//
const FILE_URL = /new URL\('([^']+)', import\.meta\.url\)/g

/** Keeps `new URL('file', import.meta.url)` right. A TypeScript file that is named in this way becomes a program of its own. */
const fileUrls: Plugin = {
  name: 'file-urls',
  transform: {
    filter: { code: 'import.meta' },
    handler(source, id) {
      if (!id.startsWith(join(ROOT, 'packages'))) return null
      if (source.replace(FILE_URL, '').includes('import.meta'))
        this.error(`${id} uses import.meta. The build supports only new URL('file', import.meta.url).`)
      return source.replace(FILE_URL, (_, path: string) => {
        const file = resolve(dirname(id), path)
        if (!file.endsWith('.ts')) return `new URL('${relative(DIST, file)}', import.meta.url)`
        const fileName = basename(file).replace(/ts$/, 'js')
        this.emitFile({ type: 'chunk', id: file, fileName })
        return `new URL('${fileName}', import.meta.url)`
      })
    },
  },
}

/** Replaces modules that read source files with the values that they export. */
const embeddedTexts: Plugin = {
  name: 'embedded-texts',
  load: {
    filter: { id: /\/(?:keeper|page|relay|server)-texts\.ts$/ },
    handler: async id =>
      Object.entries(await import(id))
        .map(([name, value]) => `export const ${name} = ${JSON.stringify(value)}`)
        .join('\n'),
  },
}

/**
 * Leaves out libraries that other libraries import for features that Waiter does not use: `undici` for the generated calls of
 * the Kubernetes client, and `@grpc/proto-loader` for channelz and ORCA.
 */
const unusedLibraries: Plugin = {
  name: 'unused-libraries',
  load: {
    filter: { id: UNUSED_LIBRARY },
    handler: () => 'module.exports = {}',
  },
}

/**
 * An import of `node:http` reads all its getters, which load Node's WebSocket client and `fetch`: 2 MiB. This gives
 * importers, such as the Kubernetes client, a module without the getters.
 */
const plainHttp: Plugin = {
  name: 'plain-http',
  resolveId: {
    filter: { id: /^(?:node:)?http$/ },
    handler: (_id, _importer, { kind }) => (kind === 'import-statement' ? 'waiter:http' : null),
  },
  load: {
    filter: { id: /^waiter:http$/ },
    handler() {
      const properties = Object.entries(Object.getOwnPropertyDescriptors(process.getBuiltinModule('node:http')))
      const names = properties.filter(([, { get }]) => get === undefined).map(([name]) => name)
      return `const http = process.getBuiltinModule('node:http')
        export default http
        export const { ${names.join()} } = http`
    },
  },
}

const { output } = await build({
  cwd: ROOT,
  input: { 'cli-main': 'packages/cli/src/main.ts', 'server-main': 'packages/server/src/main.ts' },
  platform: 'node',
  plugins: [fileUrls, embeddedTexts, unusedLibraries, plainHttp],
  treeshake: {
    moduleSideEffects: [
      // The Kubernetes client does not declare this. Without it, the bundle would have a class for each API of Kubernetes.
      { test: /\/@kubernetes\/client-node\/dist\//, sideEffects: false },
      // A process loads only those modules of a package whose exports it uses.
      { test: /\/packages\/[^/]+\/src\/.+\.ts$/, sideEffects: false },
    ],
  },
  checks: { ineffectiveDynamicImport: false },
  write: false,
  output: {
    dir: DIST,
    keepNames: true,
    comments: false,
    // V8 keeps the text of every module. One character outside Latin-1 would make it take two bytes for each of the others.
    charset: 'ascii',
    // Variables get short names. Stack traces need the names of functions and classes, and the line breaks.
    minify: { compress: false, mangle: { keepNames: true }, codegen: { removeWhitespace: false } },
  },
})

mkdirSync(DIST, { recursive: true })
const chunks = output.filter(file => file.type === 'chunk')
// Programs come last, so one that starts meanwhile finds all its chunks.
for (const { fileName, code } of chunks.toSorted((a, b) => +a.isEntry - +b.isEntry)) replaceFile(fileName, code)
const bundledFiles = chunks.flatMap(chunk => chunk.moduleIds).filter(id => !UNUSED_LIBRARY.test(id))
const libraries = listLibraries([...bundledFiles, ...PAGE_LIBRARIES])
replaceFile('LICENSES.txt', renderLicenses(libraries))
replaceFile('bom.cdx.json', renderBillOfMaterials(readJson(join(ROOT, 'package.json')), libraries))
for (const name of readdirSync(DIST)) {
  const writtenMs = statSync(join(DIST, name), { throwIfNoEntry: false })?.mtimeMs ?? 0
  if (Date.now() - writtenMs > OLD_CHUNKS_KEPT_MS) rmSync(join(DIST, name), { recursive: true, force: true })
}

/** Another process may be reading or building the same file. */
function replaceFile(name: string, content: string): void {
  const draft = join(DIST, `.${name}.${process.pid}`)
  writeFileSync(draft, content)
  renameSync(draft, join(DIST, name))
}
