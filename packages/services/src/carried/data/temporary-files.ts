// Hosts notice the files that an application writes to a place which does not last.

/** Files that one entry of `keep` would keep. */
export interface WrittenPlace {
  /** The entry. Null if no entry can keep the files without keeping code too. */
  readonly path: string | null
  /** Some of the files. Those in the home directory begin with `~/`. */
  readonly files: readonly string[]
}

/** What users are told. */
export interface TemporaryFilesNotice {
  readonly places: readonly WrittenPlace[]
  readonly message: string
  readonly command: string | null
}
