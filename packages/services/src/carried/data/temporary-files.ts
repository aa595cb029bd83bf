// Hosts notice the files that an application writes to a place which does not last.

/** Files that one entry of `keep` would keep. */
export interface WrittenPlace {
  /** The entry. Null if no entry can keep the files without keeping code too. */
  readonly path: string | null
  /** Some of the files. Those in the home directory begin with `~/`. */
  readonly files: readonly string[]
  /** Set if two processes could damage one of all its files. Hosts before 0.6.0 do not tell. */
  readonly holds?: 'database' | 'store' | undefined
  /** True if several instances have run on the files at once. */
  readonly shared?: true | undefined
}

/** What users are told. */
export interface TemporaryFilesNotice {
  readonly places: readonly WrittenPlace[]
  readonly message: string
  readonly command: string | null
}
