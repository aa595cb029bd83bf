/** Declares the one Node function that the hashes need, because this package is compiled without Node's types. */
declare const process: {
  getBuiltinModule(id: 'node:crypto'): { hash(algorithm: 'md5' | 'sha256', text: string): string }
}

/**
 * MD5 of a string's UTF-8 bytes as 32 lower-case hex digits. Lone surrogates count as U+FFFD.
 *
 * Service ids and etags use this hash. It is not for security.
 */
export function md5(text: string): string {
  // Load `node:crypto` on first use, because a static import would load it in every program that uses this package.
  return process.getBuiltinModule('node:crypto').hash('md5', text)
}

/** SHA-256 of a string's UTF-8 bytes as 64 lower-case hex digits. */
export function sha256(text: string): string {
  return process.getBuiltinModule('node:crypto').hash('sha256', text)
}
