/** The test backend as a program: `node packages/testkit/src/kitchen/main.ts --port $PORT0`. */
const nodeModule = process.getBuiltinModule('node:module')
// The compile cache lets later starts skip type stripping. This call covers only modules loaded afterwards, so
// `kitchenCommand` also enables the cache for this file.
nodeModule.enableCompileCache()

try {
  // Import dynamically, because static imports would be loaded before the cache is enabled.
  const [{ createKitchen }, { parseKitchenFlags }] = await Promise.all([import('./kitchen.ts'), import('./options.ts')])
  const kitchen = createKitchen(parseKitchenFlags(process.argv.slice(2)))
  const url = await kitchen.listen()
  process.stdout.write(`kitchen is listening on ${url}\n`)
  // Write the compile cache to disk now. Node would write it only on a normal exit, and tests kill this process.
  nodeModule.flushCompileCache()
} catch (error) {
  process.stderr.write(`${error instanceof Error ? error.message : String(error)}\n`)
  process.exit(1)
}

export {}
