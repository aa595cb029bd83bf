/** Rejects a class with more than ten public writable fields. Give such state to the part that changes it. */
import { execFileSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { type ESTree, parseSync, Visitor } from 'rolldown/utils'

const WRITABLE_FIELDS_MAX = 10

const list = ['ls-files', '-z', '--cached', '--others', '--exclude-standard', ':(glob)packages/*/src/**/*.ts']
for (const file of execFileSync('git', list, { encoding: 'utf8' }).split('\0').filter(existsSync)) {
  new Visitor({
    ClassBody({ body }) {
      const names = body.flatMap(nameIfWritable)
      if (names.length <= WRITABLE_FIELDS_MAX) return
      console.error(`${file}: a class has ${names.length} public writable fields: ${names.join(', ')}`)
      process.exitCode = 1
    },
  }).visit(parseSync(file, readFileSync(file, 'utf8')).program)
}

/** A setter counts like a field. */
function nameIfWritable(member: ESTree.ClassElement): string[] {
  const isField = member.type === 'PropertyDefinition' && !member.readonly
  if (!isField && !(member.type === 'MethodDefinition' && member.kind === 'set')) return []
  return member.key.type === 'Identifier' && (member.accessibility ?? 'public') === 'public' ? [member.key.name] : []
}
