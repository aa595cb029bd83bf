import { existsSync } from 'node:fs'
import * as z from 'zod/mini'
import type { MembersFile } from '../decide/plan-members.ts'
import { readVersionedFile, writeVersionedFile } from './versioned-file.ts'

const membersFile: z.ZodMiniType<MembersFile> = z.strictObject({
  format: z.literal(1),
  group: z.string().check(z.regex(/^[0-9a-f]{32}$/)),
  'first-members': z.array(z.int().check(z.gte(1))),
  'first-term': z.int().check(z.gte(1)),
  'has-first-state': z.boolean(),
  'next-id': z.int().check(z.gte(1)),
  members: z.array(
    z.strictObject({
      id: z.int().check(z.gte(1)),
      node: z.string().check(z.minLength(1), z.maxLength(128)),
      'has-started': z.boolean(),
    }),
  ),
})

/**
 * Reads the members file. Returns undefined if it does not exist yet.
 *
 * @throws WaiterError WTR_DATA_DIR when it is damaged, or WTR_NEWER_FORMAT
 */
export function readMembersFile(file: string): MembersFile | undefined {
  if (!existsSync(file)) return undefined
  return readVersionedFile(
    file,
    membersFile,
    'restore it from a backup. It says which control nodes share the tokens; without it they must not be started.',
  )
}

/** Replaces the members file atomically. */
export function writeMembersFile(file: string, content: MembersFile): void {
  writeVersionedFile(file, membersFile.parse(content), 2)
}
