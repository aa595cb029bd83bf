/** The size limit of a `_FILE` value. Secrets and lists are small. */
export const VALUE_FILE_BYTES_MAX: number = 64 * 1024

/** The size limit of an `access-file` and of each of the `key-files`. A ConfigMap or a Secret cannot be larger either. */
export const WATCHED_FILE_BYTES_MAX: number = 1024 * 1024
