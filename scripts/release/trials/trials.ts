/** Uses each file of a release as its users will. Docker and Kubernetes are those of the tests, in namespaces of their own. */
import { deepStrictEqual } from 'node:assert'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { globSync, mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { enterCluster, startCluster } from '../../../test/cluster/namespaces/cluster-process.ts'
import { runWithEngine } from '../../../test/containers/rig/isolated.ts'
import { serveExample } from '../../../test/support/installed-package.ts'
import { run } from '../../../test/support/namespaces/commands.ts'
import { listOpenFolders, OtherUser } from '../../../test/support/other-user.ts'
import { readJson } from '../../package/workspaces.ts'
import type { Workplace } from '../build.ts'
import { CHECKSUMS } from '../plan.ts'

const TRIAL_MS_MAX = 900_000

export async function tryPackages({ plan, folder, scratch }: Workplace): Promise<void> {
  const { files, settings, version } = plan
  await tryPackage(files.package, 'waiter')
  if (files.namedPackage !== undefined) await tryPackage(files.namedPackage, settings['package-name'])

  async function tryPackage(file: string, name: string): Promise<void> {
    const home = homeOf(scratch, file)
    mkdirSync(home)
    await run('npm', ['install', '--global', '--loglevel=error', '--prefix', home, join(folder, file)], { cwd: home })
    const user = new OtherUser(home, { PATH: [join(home, 'bin'), ...listOpenFolders()].join(':') })
    deepStrictEqual(await user.run('waiter --version'), `${version}\n`)
    await serveExample(user, 'waiter')

    const installed = join(home, 'lib/node_modules', name)
    const bill = readJson(join(folder, files.bill))
    deepStrictEqual(readJson(join(installed, 'dist/bom.cdx.json')), bill)
    const manifests = globSync('node_modules/{*,@*/*}/package.json', { cwd: installed })
    for (const { name, version } of manifests.map(path => readJson(join(installed, path))))
      if (!bill.components.some(({ purl }: { purl: string }) => purl === `pkg:npm/${name}@${version}`))
        throw new Error(`npm has installed ${name} ${version}, which the bill of materials lacks.`)
  }
}

/** It uses the installation that `tryPackages` has made. */
export async function tryImage({ plan, folder, scratch }: Workplace): Promise<void> {
  const args = [join(folder, plan.files.image), plan.image, homeOf(scratch, plan.files.package)]
  await succeed(runWithEngine('docker', [...programOf('image-main.ts'), ...args], 'inherit'))
}

export async function tryChart({ plan, folder }: Workplace): Promise<void> {
  const name = `release-${process.pid}`
  await using _cluster = await startCluster(name, 'ipv4')
  const args = [plan.files.chart, plan.files.image].map(file => join(folder, file))
  await succeed(enterCluster(name, [...programOf('chart-main.ts'), ...args]))
}

export async function tryChecksums({ folder }: Workplace): Promise<void> {
  await run('sha256sum', ['--check', '--strict', CHECKSUMS], { cwd: folder })
}

function homeOf(scratch: string, file: string): string {
  return join(scratch, `home-${file}`)
}

function programOf(file: string): string[] {
  return [process.execPath, join(import.meta.dirname, file)]
}

async function succeed(child: ChildProcess): Promise<void> {
  const timer = setTimeout(() => child.kill(), TRIAL_MS_MAX)
  const [code, signal] = await once(child, 'exit').finally(() => clearTimeout(timer))
  if (code !== 0) throw new Error(`the trial ended with ${code ?? signal}; see above.`)
}
