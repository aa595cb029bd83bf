import { cpSync, globSync } from 'node:fs'
import { join } from 'node:path'
import { pushPythonImage } from '../../test/cluster/images/language-images.ts'
import { pushImage } from '../../test/cluster/images/registry.ts'
import { REGISTRY } from '../../test/cluster/layout.ts'
import { run } from '../../test/support/namespaces/commands.ts'
import { createLayer } from '../../test/support/namespaces/layers.ts'

const FLASK_FILES = '/usr/lib/python3/dist-packages/{flask,werkzeug,jinja2,markupsafe,itsdangerous,click,blinker}'
/** Layers lose the times of their files, so Python would find its bytecode stale, and compile every module at each start. */
const COMPILE = `
import py_compile, sys, flask, gunicorn.app.wsgiapp, gunicorn.glogging, gunicorn.workers.sync
for module in list(sys.modules.values()):
    if getattr(module, "__cached__", None):
        mode = py_compile.PycInvalidationMode.UNCHECKED_HASH
        py_compile.compile(module.__file__, sys.argv[1] + module.__cached__, invalidation_mode=mode)`

/** Pushes an image with this machine's gunicorn and Flask to the registry of the test cluster. */
export async function pushFlaskImage(): Promise<string> {
  const image = `${REGISTRY}/flask:1`
  const layer = await createLayer(async root => {
    for (const path of globSync(FLASK_FILES)) cpSync(path, join(root, path), { recursive: true, dereference: true })
    await run('/usr/bin/python3', ['-c', COMPILE, root])
  })
  const [from] = (await pushPythonImage()).split('@') as [string]
  await pushImage(image, { from, layers: [layer] })
  return image
}
