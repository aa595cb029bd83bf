/** Rejects tap assertions that accept more than they seem to. It checks the given files, or all files that git knows. */
import { execFileSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import ts from 'typescript'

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
  const source = ts.createSourceFile(file, text, ts.ScriptTarget.Latest)
  const found: string[] = []
  const report = (node: ts.Node, message: string) => {
    found.push(`${file}:${source.getLineAndCharacterOfPosition(node.getStart(source)).line + 1}: ${message}`)
  }
  const visit = (node: ts.Node) => {
    if (ts.isCallExpression(node) && ts.isPropertyAccessExpression(node.expression)) {
      const method = node.expression.name.text
      const pattern = node.arguments[1]
      if (pattern !== undefined && LOOSE.has(method)) {
        report(node, `${method} compares loosely. Use ${LOOSE.get(method)}.`)
      }
      if (pattern !== undefined && TAKES_PATTERN.test(method)) {
        for (const empty of findEmptyLiterals(pattern)) {
          report(empty, `An empty pattern in ${method} matches any content. Check this value with strictSame.`)
        }
      }
    }
    ts.forEachChild(node, visit)
  }
  visit(source)
  return found
}

/** Follows only the expressions that become part of the pattern, and so skips the arguments of calls. */
function findEmptyLiterals(node: ts.Node): ts.Node[] {
  if (ts.isArrayLiteralExpression(node) || ts.isObjectLiteralExpression(node)) {
    const members: readonly ts.Node[] = ts.isArrayLiteralExpression(node) ? node.elements : node.properties
    return members.length === 0 ? [node] : members.flatMap(findEmptyLiterals)
  }
  if (ts.isPropertyAssignment(node)) return findEmptyLiterals(node.initializer)
  if (ts.isConditionalExpression(node)) return [node.whenTrue, node.whenFalse].flatMap(findEmptyLiterals)
  if (ts.isParenthesizedExpression(node) || ts.isAsExpression(node) || ts.isSatisfiesExpression(node)) {
    return findEmptyLiterals(node.expression)
  }
  return []
}
