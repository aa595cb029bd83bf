/** The leader keeps the records of about 20,000 running services parsed. Its store has the texts anyway. */
export const LEADER_POOL = { parsedCharsMax: 32_000_000 } as const
