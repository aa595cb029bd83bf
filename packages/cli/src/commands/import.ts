import { countOf } from '@waiter/base'
import {
  checkTokenName,
  createServicesConfig,
  findTokenKeyProblems,
  isJsonObject,
  type JsonObject,
} from '@waiter/services'
import type { CommandContext } from '../context.ts'
import { explainName } from '../documents/explain-name.ts'
import { type DocumentFile, readMaps, type WrittenMap } from '../documents/read-maps.ts'
import { nameOf, readText } from '../documents/read-text.ts'
import { type Place, renderPlace } from '../documents/token-document.ts'
import { cliError, EXIT } from '../errors.ts'
import { convertService, isKnativeService, type ConvertOptions } from '../knative/convert-service.ts'
import { renderData } from '../output/format.ts'

/** An object from an imported file: either a whole YAML document, or one item of a Kubernetes `List`. */
interface Found {
  readonly value: JsonObject
  readonly placeOf: (path: readonly string[]) => Place
}

/**
 * `waiter import FILE…`: prints Knative Services as tokens for `waiter apply -f -`, and reports unconverted fields on
 * standard error.
 */
export async function importServices(
  { io }: Pick<CommandContext, 'io'>,
  names: readonly string[],
  options: ConvertOptions,
): Promise<number> {
  const found: Found[] = []
  for (const name of names) found.push(...findObjects({ name: nameOf(name), text: await readText(io, name) }))
  const services = found.filter(({ value }) => isKnativeService(value))
  const others = found.length - services.length
  if (services.length === 0)
    throw cliError('document', 'there is no Service of serving.knative.dev in what was read; nothing was converted')
  const places = new Map<string, Place>()
  const texts: string[] = []
  for (const { value, placeOf } of services) {
    const { token, body, notes } = convertService(value, options)
    const place = placeOf(['metadata', 'name'])
    const checked = checkTokenName(token, createServicesConfig())
    if (!checked.ok) throw cliError('document', `${renderPlace(place)}: name: ${explainName(checked.error)}`)
    const before = places.get(token)
    if (before !== undefined)
      throw cliError(
        'document',
        `${renderPlace(place)}: ${token} is there twice, first in ${renderPlace(before)}; with --domain tokens have the namespace in their names`,
      )
    places.set(token, place)
    for (const note of notes) io.err(`${renderPlace(placeOf(note.path))}: ${token}: ${note.message}`)
    const fitting = Object.entries(body).filter(([key, item]) => {
      const problems = findTokenKeyProblems({ [key]: item })
      for (const problem of problems)
        io.err(
          `${renderPlace(place)}: ${token}: ${key} is left out: ${'message' in problem ? problem.message : problem.kind}`,
        )
      return problems.length === 0
    })
    texts.push(await renderData({ token, ...Object.fromEntries(fitting) }, 'yaml'))
  }
  if (others > 0)
    io.err(
      `waiter: ${countOf(others, 'other object')} ${others === 1 ? 'is' : 'are'} left out: only Services of Knative are converted`,
    )
  io.out(texts.join('\n---\n'))
  return EXIT.ok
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
