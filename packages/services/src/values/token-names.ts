/** Longest token name; a DNS name has at most 253 characters. */
export const TOKEN_NAME_CHARS_MAX = 253
export const TOKEN_NAME = /^[a-zA-Z][a-zA-Z0-9\-_$.]+$/
export const TOKEN_NAME_TEXT = '[a-zA-Z]([a-zA-Z0-9\\-_$\\.])+'

/** Returns true if the text has the form of a token's name. */
export function isTokenName(text: string): boolean {
  return text.length <= TOKEN_NAME_CHARS_MAX && TOKEN_NAME.test(text)
}
