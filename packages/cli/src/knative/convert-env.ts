import { findTokenKeyProblems, isEnvName, type JsonObject } from '@waiter/services'
import type { Fields } from './fields.ts'

/** Matches a Kubernetes variable reference, `$(NAME)`, or the escape `$$`. */
const REFERENCE = /\$(?:\$|\(([^)]{0,512})\))/g
/** The variables that Knative sets, and Waiter does not. */
const KNATIVE_REFERENCE = /(?<!\$)\$\((K_SERVICE|K_CONFIGURATION|K_REVISION)\)/
/** The longest value into which references are expanded. Without a limit, a few lines could double it again and again. */
const EXPANDED_CHARS_MAX = 32 * 1024

export interface ConvertedEnv {
  /** The variables whose values are known, for the token's `env`. */
  readonly plain: Readonly<Record<string, string>>
  /** The variables that Kubernetes resolves when the pod starts, in their order, for the pod template. */
  readonly resolved: readonly { readonly from: Fields; readonly variable: JsonObject }[]
}

/**
 * Splits the variables of the serving container. Waiter takes the values of `env` literally and sets them last, so this
 * function expands the references to known values itself, by Kubernetes' rules.
 */
export function convertEnv(container: Fields): ConvertedEnv {
  const known = new Map<string, string>()
  const plain = new Map<string, string>()
  const resolved: { from: Fields; variable: JsonObject }[] = []
  for (const from of container.maps('env')) {
    const name = from.text('name') ?? ''
    const value = from.has('valueFrom') ? undefined : expand(from.text('value') ?? '', known)
    // Of two variables with the same name, the later one counts.
    known.delete(name)
    plain.delete(name)
    if (value?.literal !== undefined) known.set(name, value.literal)
    if (isReserved(name)) from.note(['name'], `${name} is left out: the name is reserved, as Waiter sets it`)
    else if (value === undefined) resolved.push({ from, variable: from.value })
    else if (value.literal !== undefined && fitsEnv(plain, name, value.literal)) plain.set(name, value.literal)
    else resolved.push({ from, variable: { name, value: value.escaped } })
    if (value !== undefined) from.end()
  }
  return { plain: Object.fromEntries(plain), resolved }
}

/** Reports references in `command` and `args` to variables that only Knative sets. */
export function noteKnativeReferences(container: Fields): void {
  for (const key of ['command', 'args']) {
    const [, name] = KNATIVE_REFERENCE.exec(JSON.stringify(container.value[key] ?? [])) ?? []
    if (name !== undefined) container.note([], `${key} uses $(${name}), which Waiter does not set: add it to \`env\``)
  }
}

/** `env` refuses a well-formed name only if Waiter sets that variable itself. */
function isReserved(name: string): boolean {
  return isEnvName(name) && !fitsEnv(new Map(), name, '')
}

function fitsEnv(plain: ReadonlyMap<string, string>, name: string, value: string): boolean {
  return findTokenKeyProblems({ env: Object.fromEntries([...plain, [name, value]]) }).length === 0
}

/**
 * Replaces the references to known values. `escaped` is the result in Kubernetes' syntax. `literal` is the final value,
 * or undefined if a reference remains, which may name a Secret's key or a variable of the kubelet.
 */
function expand(text: string, known: ReadonlyMap<string, string>): { escaped: string; literal: string | undefined } {
  let escaped = ''
  let literal = ''
  let isFinal = true
  let end = 0
  const append = (piece: string): void => {
    literal += piece
    escaped += piece.replaceAll('$', '$$$$')
  }
  for (const { 0: whole, 1: name, index } of text.matchAll(REFERENCE)) {
    append(text.slice(end, index))
    end = index + whole.length
    const value = name === undefined ? '$' : known.get(name)
    if (value !== undefined && literal.length <= EXPANDED_CHARS_MAX) append(value)
    else {
      escaped += whole
      isFinal = false
    }
  }
  append(text.slice(end))
  return { escaped, literal: isFinal ? literal : undefined }
}
