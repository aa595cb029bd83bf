/**
 * Returns whether the cookie in `text` has one of the wanted names, reading the name as a browser would. Whitespace
 * around the name is ignored. A leading `=` is also ignored, because a browser sends a nameless cookie `=a=b` back as
 * `a=b`.
 */
export type CookieTest = (text: string, start?: number) => boolean

const BLANK = 0x20
const TAB = 0x09
const EQUALS = 0x3d

/**
 * Creates a test for whether a cookie's name starts with one of `prefixes`. A prefix that ends with `=` must match the
 * whole name.
 */
export function createCookieTest(prefixes: readonly string[]): CookieTest {
  const names = prefixes.map(prefix => {
    const isWhole = prefix.endsWith('=')
    return { isWhole, text: isWhole ? prefix.slice(0, -1) : prefix }
  })
  return (text, start = 0) => {
    let from = start
    while (isBlank(text.charCodeAt(from)) || text.charCodeAt(from) === EQUALS) from++
    for (const name of names) {
      if (!text.startsWith(name.text, from)) continue
      if (!name.isWhole) return true
      let end = from + name.text.length
      while (isBlank(text.charCodeAt(end))) end++
      if (text.charCodeAt(end) === EQUALS) return true
    }
    return false
  }
}

function isBlank(code: number): boolean {
  return code === BLANK || code === TAB
}
