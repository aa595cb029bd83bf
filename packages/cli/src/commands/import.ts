import { countOf } from '@waiter/base'
import { type DocumentFile, explainName, type Place, readMaps, renderPlace, type WrittenMap } from '@waiter/documents'
import {
  checkTokenName,
  createServicesConfig,
  findTokenKeyProblems,
  isJsonObject,
  type JsonObject,
  OBJECT_API_VERSION,
  OBJECT_KIND,
  OBJECT_NAME,
} from '@waiter/services'
import type { CommandContext } from '../context.ts'
import { nameOf, readText } from '../documents/read-text.ts'
import { cliError, EXIT } from '../errors.ts'
import {
  type ConvertedService,
  type ConvertOptions,
  convertService,
  isKnativeService,
} from '../knative/convert-service.ts'
import { listGeneralRemarks } from '../knative/general-remarks.ts'
import { renderData } from '../output/format.ts'

/** An object from an imported file: either a whole YAML document, or one item of a Kubernetes `List`. */
type Found = Pick<WrittenMap, 'value' | 'placeOf'>

export interface ImportOptions extends ConvertOptions {
  /** Without this, nothing is printed on standard output if any behaviour would be lost. */
  readonly acceptLoss?: boolean | undefined
}

/**
 * `waiter import FILE…`: prints Knative Services as tokens for `waiter apply -f -`, or as objects for `kubectl apply`.
 * On standard error it lists the behaviour that is lost, and then its remarks.
 */
export async function importServices(
  { io }: Pick<CommandContext, 'io'>,
  names: readonly string[],
  options: ImportOptions,
): Promise<number> {
  const { objects = false } = options
  if (objects && options.runAsUser !== undefined)
    throw cliError('usage', '--run-as-user does not go with --objects: an object runs as its namespace')
  if (options.public && !objects && options.runAsUser === undefined)
    throw cliError('usage', '--public needs --run-as-user or --objects: without a login there is no caller to run as')
  const found: Found[] = []
  for (const name of names) found.push(...findObjects({ name: nameOf(name), text: await readText(io, name) }))
  const services = found.filter(({ value }) => isKnativeService(value))
  if (services.length === 0)
    throw cliError('document', 'there is no Service of serving.knative.dev in what was read; nothing was converted')
  const { documents, losses, remarks } = convertAll(services, options)
  if (losses.length > 0) io.err(['waiter: this behaviour is lost:', ...losses].join('\n'))
  if (losses.length > 0 && !options.acceptLoss)
    throw cliError('document', 'nothing was converted: change these fields, or add --accept-loss')
  io.err(['waiter: remarks:', ...remarks].join('\n'))
  for (const remark of listGeneralRemarks(options)) io.err(`waiter: for all Services: ${remark}`)
  const others = found.length - services.length
  if (others > 0)
    io.err(
      `waiter: ${countOf(others, 'other object')} ${others === 1 ? 'is' : 'are'} left out: only Services of Knative are converted`,
    )
  const texts = await Promise.all(documents.map(document => renderData(document, 'yaml')))
  io.out(texts.join('\n---\n'))
  return EXIT.ok
}

/** Converts the Services, and returns a line for each loss, and one for each remark that any of them has. */
function convertAll(services: readonly Found[], options: ConvertOptions) {
  const { objects = false } = options
  const places = new Map<string, Place>()
  const losses: string[] = []
  const remarks = new Map<string, { readonly line: string; readonly tokens: Set<string> }>()
  const documents = services.map(({ value, placeOf }): JsonObject => {
    const converted = convertService(value, options)
    const { token, metadata, notes } = converted
    const place = placeOf(['metadata', 'name'])
    const problem = findProblem(converted, objects, places.get(token))
    if (problem !== undefined) throw cliError('document', `${renderPlace(place)}: ${problem}`)
    places.set(token, place)
    for (const { path, message, kind } of notes) {
      const line = `${renderPlace(placeOf(path))}: ${token}: ${message}`
      if (kind === 'loss') losses.push(line)
      else remarks.set(message, remarks.get(message) ?? { line, tokens: new Set() })
      remarks.get(message)?.tokens.add(token)
    }
    const { tags, ...keys } = converted.body
    const body = keepValid(keys, message => losses.push(`${renderPlace(place)}: ${token}: ${message}`))
    const spec = tags === undefined ? body : { ...body, tags }
    return objects ? { apiVersion: OBJECT_API_VERSION, kind: OBJECT_KIND, metadata, spec } : { token, ...body }
  })
  const lines = [...remarks.values()].map(({ line, tokens }) =>
    tokens.size === 1 ? line : `${line} (also in ${countOf(tokens.size - 1, 'other Service')})`,
  )
  return { documents, losses, remarks: lines }
}

/**
 * Returns the reason why a Service cannot be printed at all.
 *
 * @param before where an earlier Service with the same token name is
 */
function findProblem(
  { token, metadata, body }: ConvertedService,
  isObject: boolean,
  before: Place | undefined,
): string | undefined {
  if (isObject && !OBJECT_NAME.test(metadata.name))
    return 'name: it must begin with a letter, and have at most 63 lower-case letters, digits and dashes'
  if (isObject && body.image === undefined) return 'an object needs an image, and this Service has none'
  const checked = checkTokenName(token, createServicesConfig())
  if (!checked.ok) return `name: ${explainName(checked.error)}`
  if (before === undefined) return undefined
  const hint = isObject ? '' : '; with --domain tokens have the namespace in their names'
  return `${token} is there twice, first in ${renderPlace(before)}${hint}`
}

/** Leaves out the keys whose values Waiter would refuse, and reports them. */
function keepValid(body: JsonObject, report: (message: string) => void): JsonObject {
  const problems = findTokenKeyProblems(body)
  for (const problem of problems)
    report(`${problem.key} is left out: ${'message' in problem ? problem.message : problem.kind}`)
  return Object.fromEntries(Object.entries(body).filter(([key]) => !problems.some(problem => problem.key === key)))
}

/** Lists a file's objects, and unwraps the `List` that `kubectl get -o yaml` produces. */
function findObjects(file: DocumentFile): readonly Found[] {
  const { maps, problems } = readMaps(file, 'an object of Kubernetes is a map')
  const [problem] = problems
  if (problem !== undefined) throw cliError('document', `${renderPlace(problem)}: ${problem.message}`)
  return maps.flatMap(itemsOf)
}

function itemsOf({ value, placeOf }: WrittenMap): readonly Found[] {
  const { kind, items } = value
  if (typeof kind !== 'string' || !kind.endsWith('List') || !Array.isArray(items)) return [{ value, placeOf }]
  return items.flatMap((item: unknown, index) =>
    isJsonObject(item)
      ? [{ value: item, placeOf: (path: readonly string[]) => placeOf(['items', String(index), ...path]) }]
      : [],
  )
}
