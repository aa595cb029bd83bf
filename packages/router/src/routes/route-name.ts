import type { RequestHead } from '@waiter/proxy'

/** A longer segment is taken for an id, and a longer method is cut. */
const WORD_CHARS_MAX = 24
/** Words such as `oauth2` and `i18n` have digits too. */
const WORD_DIGITS_MAX = 2
const SEGMENTS = 2
/** A method, three segments and a parameter, each with a separator. */
export const ROUTE_NAME_CHARS_MAX: number = 5 * (WORD_CHARS_MAX + 1)

const [SPACE, STAR, HYPHEN, SLASH, ZERO, NINE, QUESTION, UNDERSCORE, TILDE] = [32, 42, 45, 47, 48, 57, 63, 95, 126]
const [AMPERSAND, EQUALS, LOWER_A, LOWER_V, LOWER_Z, LOWER_CASE_BIT] = [38, 61, 97, 118, 122, 32]
const HASH_FACTOR = 0x01000193
/** A key stays a small integer, which V8 does not allocate. */
const KEY_MASK = 0x3fffffff

/**
 * Finds the route of a request, such as `GET /users/*` or `GET /w?db`. The result depends only on the request, so all
 * routers agree. Reading a request allocates nothing, because a known route needs only its key.
 */
export class RouteNamer {
  readonly #chars = Buffer.alloc(ROUTE_NAME_CHARS_MAX)
  #length = 0

  /** The name of the route that was read last. */
  get name(): string {
    return this.#chars.toString('latin1', 0, this.#length)
  }

  /** Returns `keyOfRoute` of the request's route. */
  read({ method, path, query }: Pick<RequestHead, 'method' | 'path' | 'query'>): number {
    this.#length = 0
    this.#addMethod(method === 'HEAD' ? 'GET' : method)
    this.#addPath(path)
    if (query !== null) this.#addParameter(query)
    let key = 0
    for (let at = 0; at < this.#length; at++) key = mix(key, this.#chars[at]!)
    return key
  }

  #addMethod(method: string): void {
    for (let at = 0; at < method.length && at < WORD_CHARS_MAX; at++) {
      const code = method.charCodeAt(at)
      this.#add(code > SPACE && code <= TILDE ? code : STAR)
    }
    this.#add(SPACE)
  }

  #addPath(path: string): void {
    let countMax = SEGMENTS
    let count = 0
    for (let start = 0; start < path.length && count < countMax; start++) {
      if (path.charCodeAt(start) === SLASH) continue
      let end = start + 1
      while (end < path.length && path.charCodeAt(end) !== SLASH) end += 1
      if (isPrefix(path, start, end)) countMax = SEGMENTS + 1
      this.#add(SLASH)
      this.#addWord(path, start, end)
      count += 1
      start = end
    }
    if (count === 0) this.#add(SLASH)
  }

  #addParameter(query: string): void {
    let end = 0
    for (; end < query.length && end <= WORD_CHARS_MAX; end++) {
      const code = query.charCodeAt(end)
      if (code === EQUALS || code === AMPERSAND) break
    }
    if (end === 0) return
    this.#add(QUESTION)
    this.#addWord(query, 0, end)
  }

  /** Adds a word, or `*` if it looks like an id or a file name. */
  #addWord(text: string, start: number, end: number): void {
    const before = this.#length
    let isWord = end - start <= WORD_CHARS_MAX
    let digits = 0
    for (let at = start; isWord && at < end; at++) {
      const code = text.charCodeAt(at)
      if (isDigit(code)) isWord = at > start && ++digits <= WORD_DIGITS_MAX
      else isWord = isLetter(code) || code === HYPHEN || code === UNDERSCORE
      this.#add(code)
    }
    if (isWord) return
    this.#length = before
    this.#add(STAR)
  }

  #add(code: number): void {
    this.#chars[this.#length++] = code
  }
}

/** Hashes the name of a route to 30 bits. Two names with the same key count as one route. */
export function keyOfRoute(name: string): number {
  let key = 0
  for (let at = 0; at < name.length; at++) key = mix(key, name.charCodeAt(at))
  return key
}

function mix(key: number, code: number): number {
  return Math.imul(key ^ code, HASH_FACTOR) & KEY_MASK
}

/** Returns true for `api` and for a version such as `v1`, which tell no routes apart. */
function isPrefix(path: string, start: number, end: number): boolean {
  if (path.charCodeAt(start) === LOWER_V) return isDigit(path.charCodeAt(start + 1))
  return end - start === 'api'.length && path.startsWith('api', start)
}

function isDigit(code: number): boolean {
  return code >= ZERO && code <= NINE
}

function isLetter(code: number): boolean {
  return (code | LOWER_CASE_BIT) >= LOWER_A && (code | LOWER_CASE_BIT) <= LOWER_Z
}
