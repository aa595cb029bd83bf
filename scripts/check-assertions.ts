/** Rejects tap assertions that accept more than they seem to. It checks the given files, or all files that git knows. */
import { execFileSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { type ESTree, parseSync, Visitor } from 'rolldown/utils'

/** These take `'1'` for `1` and `null` for `undefined`. Each maps to its strict replacement. */
const LOOSE = new Map([
  ['same', 'strictSame'],
  ['notSame', 'strictNotSame'],
])
/** The second argument of these is a pattern, in which `[]` accepts any array and `{}` any object. */
const TAKES_PATTERN = /^((match|notMatch|has|notHas)(Strict)?|throws|rejects|resolveMatch)$/

const files = process.argv.length > 2 ? process.argv.slice(2) : listSources()
const problems = files.flatMap(findProblems)
for (const problem of problems) console.error(problem)
console.log(`${files.length} files, ${problems.length} weak assertions`)
process.exit(files.length > 0 && problems.length === 0 ? 0 : 1)

function listSources(): string[] {
  const list = ['ls-files', '-z', '--cached', '--others', '--exclude-standard', '*.ts', '*.tsx', '*.mjs']
  return execFileSync('git', list, { encoding: 'utf8' }).split('\0').filter(existsSync)
}

function findProblems(file: string): string[] {
  const text = readFileSync(file, 'utf8')
  const found: string[] = []
  const report = ({ start }: { start: number }, message: string) => {
    found.push(`${file}:${text.slice(0, start).split('\n').length}: ${message}`)
  }
  // A property whose promise is dropped cannot fail its test.
  for (const { index } of text.matchAll(/(?<!(?:await|await t\.resolves\()\s*)\bfc\.assert\(/g))
    report({ start: index }, 'This assertion is asynchronous. Await it.')
  new Visitor({
    CallExpression(call) {
      const [{ callee }, pattern] = [call, call.arguments[1]]
      if (pattern === undefined || callee.type !== 'MemberExpression' || callee.computed) return
      const method = callee.property.name
      if (LOOSE.has(method)) report(call, `${method} compares loosely. Use ${LOOSE.get(method)}.`)
      if (!TAKES_PATTERN.test(method)) return
      for (const empty of findEmptyLiterals(pattern))
        report(empty, `An empty pattern in ${method} matches any content. Check this value with strictSame.`)
    },
  }).visit(parseSync(file, text).program)
  return found
}

/** Follows only the expressions that become part of the pattern, and so skips the arguments of calls. */
function findEmptyLiterals(node: ESTree.Node | null): ESTree.Node[] {
  switch (node?.type) {
    case 'ArrayExpression':
      return node.elements.length === 0 ? [node] : node.elements.flatMap(findEmptyLiterals)
    case 'ObjectExpression':
      return node.properties.length === 0 ? [node] : node.properties.flatMap(findEmptyLiterals)
    case 'Property':
      return findEmptyLiterals(node.value)
    case 'ConditionalExpression':
      return [node.consequent, node.alternate].flatMap(findEmptyLiterals)
    case 'ParenthesizedExpression':
    case 'TSAsExpression':
    case 'TSSatisfiesExpression':
      return findEmptyLiterals(node.expression)
    default:
      return []
  }
}
