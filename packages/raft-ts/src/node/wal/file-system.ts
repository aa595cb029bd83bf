/**
 * The file system calls of the write-ahead log. The interface is narrow, so that tests can fail any call and lose
 * whatever was not synced. File content is durable only after `AppendFile.sync`, and file names only after
 * `syncDirectory`.
 */
export interface FileSystem {
  /** Creates the directory and its parents durably. It succeeds if the directory exists. */
  makeDirectory(path: string): Promise<void>
  /** Lists the file names in a directory. */
  list(directory: string): Promise<readonly string[]>
  /** Opens a file for appending. The mode `create` truncates or creates it. */
  open(path: string, mode: 'append' | 'create'): Promise<AppendFile>
  /** Opens a file for reading, or returns undefined if it is missing. An open file stays readable after its removal. */
  openRead(path: string): Promise<ReadFile | undefined>
  /** Renames atomically, and replaces an existing file. */
  rename(from: string, to: string): Promise<void>
  /** Removes a file. A missing file is not an error. */
  remove(path: string): Promise<void>
  /**
   * Locks a file exclusively, and creates it if it is missing. The kernel releases the lock when the process exits for
   * any reason, so there are no stale locks.
   */
  lock(path: string): Promise<LockOutcome>
  /** Makes creations, renames and removals in the directory durable. */
  syncDirectory(directory: string): Promise<void>
}

/** The acquired lock, or its current holder if that is known. */
export type LockOutcome =
  { readonly kind: 'locked'; release(): void } | { readonly kind: 'held'; readonly by: string | undefined }

/** A file open for appending. */
export interface AppendFile {
  /** Appends all bytes or fails. */
  append(bytes: Uint8Array): Promise<void>
  /** Truncates the file to `bytes`. */
  truncate(bytes: number): Promise<void>
  /** Resolves when content and length are durable. */
  sync(): Promise<void>
  close(): Promise<void>
}

/** A file open for reading. */
export interface ReadFile {
  readonly bytes: number
  /** Reads `length` bytes at `offset`. Returns fewer only at the end of the file. */
  read(offset: number, length: number): Promise<Buffer>
  close(): Promise<void>
}
