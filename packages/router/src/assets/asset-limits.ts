/** The limits on old assets in one router. */
export const ASSET_LIMITS = {
  fileBytesMax: 8_388_608,
  /** What is taken from one release. Pictures have a limit of their own, so that they cannot displace a script. */
  codeBytesMax: 25_165_824,
  pictureBytesMax: 8_388_608,
  /** The content of all files, and the names in all releases. */
  contentBytesMax: 67_108_864,
  nameBytesMax: 8_388_608,
  /** How often a version is started in vain, for requests from the token's pages and for all others. */
  pageWakesMax: 3,
  otherWakesMax: 1,
  /** The requests that wait for a search. */
  searchesMax: 2_000,
  searchMsMax: 90_000,
} as const

/** What a file costs besides its content, so that many small ones are limited too. */
export const ENTRY_BYTES = 256
