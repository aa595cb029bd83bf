/** Returns the size of a text in UTF-8. Pure packages use it instead of `Buffer.byteLength`. */
export function utf8Length(text: string): number {
  if (/^[ -~]*$/.test(text)) return text.length
  let bytes = 0
  for (const character of text) {
    const code = character.codePointAt(0) as number
    bytes += code < 0x80 ? 1 : code < 0x800 ? 2 : code < 0x1_0000 ? 3 : 4
  }
  return bytes
}
