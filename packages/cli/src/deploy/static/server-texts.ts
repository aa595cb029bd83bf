/** The build replaces this module with the values that it exports, so a built Waiter does not need the source file. */
import { readFileSync } from 'node:fs'
import { stripTypeScriptTypes } from 'node:module'
import { join } from 'node:path'

/** The static server as one JavaScript module. */
export const STATIC_SERVER_TEXT: string = stripTypeScriptTypes(
  readFileSync(join(import.meta.dirname, 'server-main.ts'), 'utf8'),
)
