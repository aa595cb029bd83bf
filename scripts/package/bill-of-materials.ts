import type { Library } from './bundled-libraries.ts'

interface Manifest {
  readonly name: string
  readonly version: string
  readonly description: string
  readonly license: string
  readonly optionalDependencies: Readonly<Record<string, string>>
}

/**
 * Describes the package in CycloneDX 1.6: the libraries in its bundle, and the Node that npm installs beside it.
 * The text has no time and no serial number, so that the same sources give the same build.
 */
export function renderBillOfMaterials(manifest: Manifest, libraries: readonly Library[]): string {
  const { name, version, description, license, optionalDependencies } = manifest
  const components = [
    ...libraries.map(describeLibrary),
    ...Object.entries(optionalDependencies).map(([name, version]) => ({
      type: 'platform',
      ...identify(name, version),
      scope: 'optional',
    })),
  ]
  // Waiter itself gets no package URL, because `pkg:npm/waiter` is another package.
  const component = { type: 'application', 'bom-ref': name, name, version, description, ...licensedAs(license) }
  const bill = {
    bomFormat: 'CycloneDX',
    specVersion: '1.6',
    version: 1,
    metadata: { component },
    components,
    dependencies: [{ ref: name, dependsOn: components.map(one => one['bom-ref']) }],
  }
  return `${JSON.stringify(bill, null, 2)}\n`
}

function describeLibrary({ name, version, license }: Library) {
  return { type: 'library', ...identify(name, version), ...licensedAs(license) }
}

function identify(name: string, version: string) {
  const purl = `pkg:npm/${name.replace('@', '%40')}@${version}`
  return { 'bom-ref': purl, name, version, purl }
}

function licensedAs(expression: string) {
  return { licenses: [{ expression }] }
}
