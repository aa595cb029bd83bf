/**
 * The reason phrases by status code. `getBuiltinModule` is used because an `import` of `node:http` would also load its
 * WebSocket client, which takes 40 ms.
 */
const { STATUS_CODES } = process.getBuiltinModule('node:http')

export function renderStatusLine(status: number): string {
  return `HTTP/1.1 ${status} ${STATUS_CODES[status] ?? ''}\r\n`
}
