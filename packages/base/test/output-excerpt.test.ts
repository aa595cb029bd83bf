import t from 'tap'
import { createPrng, excerptOutput } from '../src/index.ts'

const repeat = (count: number, line: (index: number) => string): string =>
  Array.from({ length: count }, (_, index) => line(index)).join('\n')
const NODE_FRAMES = repeat(10, n => `    at Module._load (node:internal/modules/cjs/loader:${n}:25)`)
const JAVA_FRAMES = repeat(300, n => `\tat org.example.Factory.create(Factory.java:${n})`)
const PYTHON_TRACE = `Traceback (most recent call last):\n${repeat(15, n => `  File "a.py", line ${n}, in run\n    run()`)}`

/** `!` marks the lines that each excerpt must have. */
const FAILURES = {
  'Node, started by npm': `  throw err;\n  ^\n\n!Error: Cannot find module 'left-pad'\nRequire stack:\n- /app/a.js\n${NODE_FRAMES} {
  code: 'MODULE_NOT_FOUND',\n}\n\nNode.js v24.0.0\n${repeat(8, n => `npm error line ${n}`)}`,
  'Node, with a code and a cause': `!TypeError [ERR_X]: fetch failed\n${NODE_FRAMES} {\n!  [cause]: Error: connect ECONNREFUSED\n${NODE_FRAMES}\n}`,
  'Node, in colour': `!\u001b[31mSyntaxError\u001b[39m: Unexpected token\n${NODE_FRAMES}\n${NODE_FRAMES}`,
  'Node, a syntax error': `!/app/a.js:63\nfoo(\n   ^\n\n!SyntaxError: Unexpected end of input\n${NODE_FRAMES}\n\nNode.js v24.0.0`,
  'Node, a syntax error in a module': `!file:///app/a.js:2\n)\n^\n\n!SyntaxError: Unexpected token\n${NODE_FRAMES}\n${NODE_FRAMES}`,
  Python: `${PYTHON_TRACE}\n!KeyError: 'DATABASE_URL'`,
  'Python under Gunicorn': `${PYTHON_TRACE}\n!ModuleNotFoundError: No module named 'flask'\n[8] [INFO] Worker exiting
${repeat(2, () => `${PYTHON_TRACE}\ngunicorn.errors.HaltServer: <HaltServer 'Worker failed to boot.' 3>\n\nDuring handling…`)}`,
  Django: `${PYTHON_TRACE}\n!django.core.exceptions.ImproperlyConfigured: Set SECRET_KEY\n${repeat(22, n => `closing ${n}`)}`,
  Java: `!Exception in thread "main" java.lang.IllegalStateException: no pool\n${JAVA_FRAMES}
!Caused by: java.net.ConnectException: Connection refused\n${JAVA_FRAMES}\n\t... 12 more`,
  'Go, a panic': `!panic: runtime error: index out of range [5]\n\ngoroutine 1 [running]:
${repeat(40, n => `github.com/a/b-c.(*Server).run(0xc000, {0x1, 0x2})\n\t/app/main.go:${n} +0x1d`)}\nexit status 2`,
  'Go, a deadlock': `!fatal error: all goroutines are asleep - deadlock!
${repeat(40, n => `\ngoroutine ${n} [select]:\nmain.wait()\n\t/app/a.go:9\ncreated by main.main in goroutine 1\n\t/app/a.go:3`)}`,
  Ruby: `!/app/a.rb:3:in 'Kernel#require': cannot load such file -- sinatra (LoadError)\n${repeat(60, n => `\tfrom /app/error.rb:${n}:in 'run'`)}`,
  'Ruby before 3.4': `!a.rb:1:in \`fetch': key not found: "PORT" (KeyError)\n${repeat(60, n => `\tfrom a.rb:${n}:in \`run'`)}`,
  PHP: `!PHP Fatal error:  Uncaught PDOException: could not find driver in /app/a.php:3\nStack trace:
${repeat(60, n => `#${n} /app/a.php(7): connect()`)}\n  thrown in /app/a.php on line 3`,
}

for (const [runtime, marked] of Object.entries(FAILURES))
  t.test(`an excerpt, and an excerpt of that, keep the error of ${runtime}`, async t => {
    const errors = marked.match(/(?<=^!).*/gm) ?? []
    const output = `starting\n${marked.replaceAll(/^!/gm, '')}`
    const first = excerptOutput(output, { linesMax: 20, bytesMax: 2048 })
    for (const excerpt of [first, excerptOutput(first, { linesMax: 10 })]) {
      const lines = excerpt.split('\n')
      t.strictSame(
        lines.filter(line => errors.includes(line)),
        errors,
      )
      t.equal(lines.at(-1), output.split('\n').at(-1))
    }
  })

t.test('an excerpt marks the lines that it leaves out', async t => {
  t.equal(
    excerptOutput('hi\nError: no\n at a\n at b\n at c\n at d\n at e\n', { linesMax: 5 }),
    'Error: no\n at a\n…\n at d\n at e',
  )
})

t.test('an excerpt is the plain end if that has the error, or if the program went on after it', async t => {
  t.equal(excerptOutput('a\nb\nError: no\n at c\n', { linesMax: 3 }), 'b\nError: no\n at c')
  t.equal(excerptOutput(`Error: old\n${repeat(40, n => `GET /${n}`)}`, { linesMax: 2 }), 'GET /38\nGET /39')
  t.equal(excerptOutput('ééé', { linesMax: 2, bytesMax: 5 }), 'éé')
  t.equal(excerptOutput('', { linesMax: 2 }), '')
})

t.test('an excerpt keeps the beginning of an error that is longer than the limit', async t => {
  t.match(
    excerptOutput(`Error: bad ${'x'.repeat(5_000)}\n at a`, { linesMax: 20, bytesMax: 2048 }),
    /^Error: bad x+…x+\n at a$/,
  )
})

t.test('an excerpt stays within its limits', async t => {
  const random = createPrng(1)
  const pick = (count: number): number => random.below(count)
  const tooLarge = Array.from({ length: 300 }, () => {
    const output = repeat(pick(60), () => `${['Error: ', '  at ', ''][pick(3)]}${'é😀'.repeat(pick(2) * pick(200))}`)
    const limits = { linesMax: 1 + pick(20), bytesMax: 1 + pick(3_000) }
    return { limits, excerpt: excerptOutput(output, limits) }
  }).filter(
    ({ limits, excerpt }) =>
      excerpt.split('\n').length > limits.linesMax || Buffer.byteLength(excerpt) > limits.bytesMax,
  )
  t.strictSame(tooLarge, [])
})

t.test("npm's notice of its own update is left out", async t => {
  const notice = 'npm notice\nnpm notice New major version of npm available!\nnpm notice\n'
  t.equal(excerptOutput(`No database.\n${notice}`, { linesMax: 2 }), 'No database.')
  t.equal(excerptOutput(notice, { linesMax: 2 }), '')
})
