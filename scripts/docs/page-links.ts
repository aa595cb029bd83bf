/** For each page of the manual, the names of the commands or calls that it explains. */
type Pages = Readonly<Record<string, readonly string[]>>

/** Links `text` to the page of the first of `names` that has one. */
export function linkToPage(text: string, names: readonly string[], pages: Pages): string {
  const [page] = names.flatMap(name => Object.keys(pages).filter(one => pages[one]?.includes(name)))
  return page === undefined ? text : `[${text}](${page})`
}

/** Throws if the pages in `file` name something that the code no longer has. */
export function requireKnown(pages: Pages, known: readonly string[], file: string): void {
  const unknown = Object.values(pages)
    .flat()
    .filter(name => !known.includes(name))
  if (unknown.length > 0) throw new Error(`${file} has pages for names that do not exist: ${unknown.join(', ')}.`)
}
