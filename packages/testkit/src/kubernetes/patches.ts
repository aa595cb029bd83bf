import { isDeepStrictEqual } from 'node:util'
import { badRequest, StatusError } from './status-error.ts'

type Fields = Readonly<Record<string, unknown>>

/** Applies a JSON merge patch (RFC 7386): null removes a key, objects are merged, and other values replace. */
export function applyMergePatch(target: unknown, patch: unknown): unknown {
  if (!isFields(patch)) return patch
  const result: Record<string, unknown> = isFields(target) ? { ...target } : {}
  for (const [key, value] of Object.entries(patch)) {
    if (value === null) delete result[key]
    else result[key] = applyMergePatch(result[key], value)
  }
  return result
}

interface Operation {
  readonly op: string
  readonly path: string
  readonly value?: unknown
}

/** Applies a JSON patch (RFC 6902). A failed `test` or a missing path gives a 422 without details. */
export function applyJsonPatch(target: unknown, patch: unknown): unknown {
  if (!Array.isArray(patch))
    throw badRequest('error decoding patch: json: cannot unmarshal object into jsonpatch.Patch')
  const box = { root: structuredClone(target) }
  for (const operation of patch as Operation[]) applyOperation(box, operation)
  return box.root
}

function refuse(): StatusError {
  return new StatusError(422, 'Invalid', 'the server rejected our request due to an error in our request', {})
}

function applyOperation(box: { root: unknown }, { op, path, value }: Operation): void {
  const steps = ['root', ...parsePointer(path)]
  const last = steps.pop() as string
  const parent = walk(box, steps)
  if (op === 'test') {
    if (!isDeepStrictEqual(read(parent, last), value)) throw refuse()
  } else if (op === 'remove') removeAt(parent, last)
  else if (op === 'replace') {
    if (read(parent, last) === undefined) throw refuse()
    write(parent, last, value, false)
  } else if (op === 'add') write(parent, last, value, true)
  else throw refuse()
}

function parsePointer(path: string): string[] {
  if (path === '') return []
  return path
    .slice(1)
    .split('/')
    .map(step => step.replaceAll('~1', '/').replaceAll('~0', '~'))
}

function walk(root: unknown, steps: readonly string[]): unknown {
  let place = root
  for (const step of steps) {
    place = read(place, step)
    if (typeof place !== 'object' || place === null) throw refuse()
  }
  return place
}

function read(parent: unknown, step: string): unknown {
  return Object.hasOwn(parent as object, step) ? (parent as Record<string, unknown>)[step] : undefined
}

function write(parent: unknown, step: string, value: unknown, isInsertion: boolean): void {
  if (!Array.isArray(parent)) (parent as Record<string, unknown>)[step] = value
  else if (step === '-') parent.push(value)
  else parent.splice(Number(step), isInsertion ? 0 : 1, value)
}

function removeAt(parent: unknown, step: string): void {
  if (read(parent, step) === undefined) throw refuse()
  if (Array.isArray(parent)) parent.splice(Number(step), 1)
  else delete (parent as Record<string, unknown>)[step]
}

function isFields(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}
