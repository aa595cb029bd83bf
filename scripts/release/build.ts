/** Builds the files of a release. */
import { copyFileSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseDocument } from 'yaml'
import { run } from '../../test/support/namespaces/commands.ts'
import { ROOT, readJson, writeJson } from '../package/workspaces.ts'
import { CHECKSUMS, nameManifest, type Plan } from './plan.ts'

export interface Workplace {
  readonly plan: Plan
  /** The folder that gets the files of the release. */
  readonly folder: string
  /** A folder for everything else, which every user may enter. */
  readonly scratch: string
}

const BUILD_MS_MAX = 1_800_000

/** Every build gets the files of the commit anew, so that neither the checkout nor an earlier step affects it. */
async function unpackCommit({ plan, scratch }: Workplace, name: string): Promise<string> {
  const source = join(scratch, name)
  mkdirSync(source)
  const unpack = 'git archive "$0" | tar --extract --no-same-permissions --directory "$1"'
  await run('bash', ['-o', 'pipefail', '-c', unpack, plan.commit, source], { cwd: ROOT })
  return source
}

export async function buildPackages(workplace: Workplace): Promise<void> {
  const { plan, folder, scratch } = workplace
  const pack = (cwd: string) =>
    run('npm', ['pack', '--loglevel=error', '--pack-destination', folder], { cwd, timeoutMs: BUILD_MS_MAX })
  await pack(await unpackCommit(workplace, 'package-source'))
  await run('tar', ['-xzf', join(folder, plan.files.package)], { cwd: scratch })
  const unpacked = join(scratch, 'package')
  copyFileSync(join(unpacked, 'dist/bom.cdx.json'), join(folder, plan.files.bill))
  if (plan.files.namedPackage === undefined) return
  const manifest = join(unpacked, 'package.json')
  writeJson(manifest, nameManifest(readJson(manifest), plan.settings))
  await pack(unpacked)
}

export async function buildChart(workplace: Workplace): Promise<void> {
  const { plan, folder } = workplace
  const cwd = join(await unpackCommit(workplace, 'chart-source'), 'deploy/helm')
  const valuesFile = join(cwd, 'waiter/values.yaml')
  const values = parseDocument(readFileSync(valuesFile, 'utf8'))
  values.setIn(['image', 'repository'], plan.settings.image)
  values.setIn(['image', 'tag'], plan.version)
  writeFileSync(valuesFile, values.toString({ lineWidth: 0 }))
  await run('helm', ['package', 'waiter', '--version', plan.version, '--app-version', plan.version], { cwd })
  // Helm gives the chart the name that npm gives the package.
  copyFileSync(join(cwd, `waiter-${plan.version}.tgz`), join(folder, plan.files.chart))
}

export async function buildImage(workplace: Workplace): Promise<void> {
  const { plan, folder, scratch } = workplace
  const base = plan.settings['base-image']
  const args = [
    ...[
      join(import.meta.dirname, 'build-image.sh'),
      join(scratch, 'buildah'),
      plan.image,
      join(folder, plan.files.image),
    ],
    ...(base === '' ? [] : [`--build-arg=BASE_IMAGE=${base}`]),
    `--label=org.opencontainers.image.version=${plan.version}`,
    `--label=org.opencontainers.image.revision=${plan.commit}`,
  ]
  await run('bash', args, { cwd: await unpackCommit(workplace, 'image-source'), timeoutMs: BUILD_MS_MAX })
}

export async function writeChecksums({ folder }: Workplace): Promise<void> {
  writeFileSync(join(folder, CHECKSUMS), await run('sha256sum', readdirSync(folder).sort(), { cwd: folder }))
}
