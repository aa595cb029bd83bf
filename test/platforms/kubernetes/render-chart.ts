import { type ProgramRun, runProgram } from '../../support/programs.ts'
import { type Manifest, parseManifests } from './manifests.ts'

export const CHART = 'deploy/helm/waiter'

interface RenderOptions {
  readonly chart?: string
  /** Further arguments of `helm template`. */
  readonly args?: readonly string[]
}

/** Runs `helm template` for the namespace `edge`. */
export function template(values: object, options: RenderOptions = {}): Promise<ProgramRun> {
  const { chart = CHART, args = ['--no-hooks'] } = options
  return runProgram(
    'helm',
    ['template', 'any', chart, '--namespace=edge', '--values=-', ...args],
    JSON.stringify(values),
  )
}

export async function render(values: object, options?: RenderOptions): Promise<Manifest[]> {
  const { code, stdout, stderr } = await template(values, options)
  if (code !== 0) throw new Error(stderr)
  return parseManifests(stdout)
}

/** Returns the first object of this kind whose name begins with `name`. */
export function find(objects: Manifest[], kind: string, name: string): Manifest {
  return objects.find(object => object.kind === kind && object.metadata.name.startsWith(name))
}

export function podsOf(objects: Manifest[]): Manifest[] {
  return objects.flatMap(({ spec }) => spec?.template ?? [])
}
