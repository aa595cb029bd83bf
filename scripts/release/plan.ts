import { SETTINGS_FILE, type Settings } from './settings.ts'

export const CHECKSUMS = 'SHA256SUMS'

/** What a release consists of. */
export interface Plan {
  readonly version: string
  readonly commit: string
  readonly settings: Settings
  /** The name of the image, with its tag. */
  readonly image: string
  readonly files: {
    /** It installs as `waiter`, like the packages of all earlier releases. */
    readonly package: string
    /** The same programs under the owner's name, if there is one. */
    readonly namedPackage: string | undefined
    readonly bill: string
    readonly chart: string
    readonly image: string
  }
}

export function planRelease(version: string, commit: string, settings: Settings, arch: string): Plan {
  const name = settings['package-name']
  const files = {
    package: `waiter-${version}.tgz`,
    namedPackage: name === '' ? undefined : `${name.slice(1).replace('/', '-')}-${version}.tgz`,
    bill: `waiter-${version}.cdx.json`,
    chart: `waiter-${version}-chart.tgz`,
    image: `waiter-${version}-image-${arch}.tar.gz`,
  }
  return { version, commit, settings, image: `${settings.image}:${version}`, files }
}

/** Returns the manifest for a registry. It leaves out what only a checkout and an installation from Git need. */
export function nameManifest(manifest: Readonly<Record<string, unknown>>, settings: Settings): object {
  const dropped = ['private', 'workspaces', 'scripts', 'devDependencies', 'bundleDependencies']
  const registry = settings['npm-registry']
  return {
    ...Object.fromEntries(Object.entries(manifest).filter(([key]) => !dropped.includes(key))),
    name: settings['package-name'],
    publishConfig: { access: 'public', ...(registry !== '' && { registry }) },
  }
}

/** Returns the commands with which the owner publishes the files, or the setting that each still lacks. */
export function listPublishingCommands({ settings, image, files }: Plan): string[] {
  const lacks = (what: string, name: keyof Settings): string => `# For ${what}, set ${name} in ${SETTINGS_FILE}.`
  return [
    files.namedPackage === undefined ? lacks('the package', 'package-name') : `npm publish ./${files.namedPackage}`,
    image.startsWith('localhost/')
      ? lacks('the image', 'image')
      : `docker load --input ${files.image} && docker push ${image}`,
    settings['chart-registry'] === ''
      ? lacks('the chart', 'chart-registry')
      : `helm push ${files.chart} ${settings['chart-registry']}`,
  ]
}
