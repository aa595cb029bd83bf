/** The most calls that a command has open at once. The limit protects a server that also serves production traffic. */
const READS_AT_ONCE = 8

/** Reads something for each item, several at a time. The results have the order of the items. */
export async function readMany<Item, Read>(
  items: readonly Item[],
  read: (item: Item) => Promise<Read>,
): Promise<Read[]> {
  const results: Read[] = []
  for (let at = 0; at < items.length; at += READS_AT_ONCE)
    results.push(...(await Promise.all(items.slice(at, at + READS_AT_ONCE).map(read))))
  return results
}
