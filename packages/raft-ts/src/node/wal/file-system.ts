/**
 * The file system calls of the write-ahead log. The interface is narrow, so that tests can fail any call and lose
 * whatever was not synced. Nothing is durable before the named sync: neither bytes (`AppendFile.sync`) nor names
 * (`syncDirectory`).
 */
export interface FileSystem {
  /** Creates the directory and its parents durably. It succeeds if the directory exists. */
  makeDirectory(path: string): Promise<void>
  /** The names in a directory. */
  list(directory: string): Promise<readonly string[]>
  /** Opens for appending: `create` empties or makes it. */
  open(path: string, mode: 'append' | 'create'): Promise<AppendFile>
  /** Opens a file for reading, or returns undefined if it is missing. An open file stays readable after its removal. */
  openRead(path: string): Promise<ReadFile | undefined>
  /** Renames atomically, and replaces an existing file. */
  rename(from: string, to: string): Promise<void>
  /** No failure if it is gone. */
  remove(path: string): Promise<void>
  /**
   * Takes a lock on a file, which is made if missing. One holder among all processes of the machine; the system gives it
   * back when the process ends, however it ends, so that there are no stale locks.
   */
  lock(path: string): Promise<LockOutcome>
  /** Makes creations, renames and removals in the directory durable. */
  syncDirectory(directory: string): Promise<void>
}

/** Either the lock, or who has it as far as is known. */
export type LockOutcome =
  | { readonly kind: 'locked'; release(): void }
  | { readonly kind: 'held'; readonly by: string | undefined }

/** A file open for appending. */
export interface AppendFile {
  /** Appends all bytes or fails. */
  append(bytes: Uint8Array): Promise<void>
  /** Cuts the file to a length. */
  truncate(bytes: number): Promise<void>
  /** Resolves when content and length are durable. */
  sync(): Promise<void>
  close(): Promise<void>
}

/** A file open for reading. */
export interface ReadFile {
  readonly bytes: number
  /** Exactly `length` bytes from `offset`, fewer only at the end. */
  read(offset: number, length: number): Promise<Buffer>
  close(): Promise<void>
}
