const END = '<!-- End of what is generated -->'

/** Replaces the part of a page that is generated from the file `source`. People write the rest of the page. */
export function withGeneratedPart(page: string, source: string, text: string): string {
  const begin = `<!-- Generated from ${source} by npm run gen:docs -->`
  const from = page.indexOf(begin)
  const to = page.indexOf(END, from)
  if (from < 0 || to < 0) throw new Error(`the page has no place for the part that is generated from ${source}`)
  return `${page.slice(0, from)}${begin}\n\n${text}\n${page.slice(to)}`
}
