/** Returns the parsed options. After a mistake, it prints the reason and the usage, and returns undefined. */
export function parseOrExplain<Options>(usage: string, parse: () => Options): Options | undefined {
  try {
    return parse()
  } catch (error) {
    console.error(`${error instanceof Error ? error.message : error}\n\n${usage}`)
    return undefined
  }
}

export function parseCount(option: string, text: string, min = 1): number {
  const count = Number(text)
  if (Number.isSafeInteger(count) && count >= min) return count
  throw new Error(`${option} must be a whole number of at least ${min}, not ${text}`)
}

/** Finds the planted bug that `--mutant` names. */
export function parseMutant<Mutant extends { readonly name: string }>(
  mutants: readonly Mutant[],
  name: string | undefined,
): Mutant | undefined {
  const mutant = mutants.find(candidate => candidate.name === name)
  if (name === undefined || mutant !== undefined) return mutant
  throw new Error(`--mutant: there is none named ${name}. Choose from ${mutants.map(each => each.name).join(', ')}`)
}
