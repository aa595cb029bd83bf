import { registerHooks } from 'node:module'
import type { KubeConfig } from '@kubernetes/client-node'

const IMPORTER = '/@kubernetes/client-node/dist/config.js'
/** The generated modules that this file uses. */
const USED = ['./gen/configuration.js', './gen/servers.js']

/**
 * Loads the library's `KubeConfig` without its generated API classes, which would double its memory and its
 * loading time. The class imports them only through an index module, so that import is narrowed to what it uses.
 *
 * The library's version is pinned. If an upgrade needs more modules, the import fails and names the missing export.
 */
export async function loadKubeConfig(): Promise<typeof KubeConfig> {
  const hooks = registerHooks({
    resolve: (specifier, context, next) => {
      const { parentURL = '' } = context
      if (specifier !== './gen/index.js' || !parentURL.endsWith(IMPORTER)) return next(specifier, context)
      const source = USED.map(path => `export * from ${JSON.stringify(new URL(path, parentURL))}`).join('\n')
      return { url: `data:text/javascript,${encodeURIComponent(source)}`, shortCircuit: true }
    },
  })
  try {
    return (await import('@kubernetes/client-node/dist/config.js')).KubeConfig
  } finally {
    hooks.deregister()
  }
}
