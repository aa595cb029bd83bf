/** This package is compiled without Node's types. */
declare const process: {
  getBuiltinModule(id: 'node:crypto'): { hash(algorithm: 'sha256', text: string): string }
}

/** SHA-256 of a string's UTF-8 bytes as 64 lower-case hex digits. */
export function sha256(text: string): string {
  return process.getBuiltinModule('node:crypto').hash('sha256', text)
}
