const POINT = /^(not )?ok \d+(?: - (.*?))?(?: # (SKIP|TODO|time=\S+)(?: (.*))?)?$/
const DIAGNOSTICS_START = /^(?: {4})* {2}---$/
/** TAP indents the lines of a subtest by this much. */
const INDENT = 4

/**
 * @typedef {object} TestResult
 * @property {string} name the file, and the titles of the test and of those around it
 * @property {'passed' | 'failed' | 'skipped'} outcome
 * @property {string} [reason] why the test was skipped
 */

/**
 * Reads the TAP of one process. A test counts once, however many assertions it has. A test with subtests counts only if
 * it fails by itself. The report leaves out the top-level tests that passed.
 *
 * @param {AsyncIterable<string> | Iterable<string>} lines
 * @param {string[]} files A comment with the name of a file precedes its tests, unless it is the first.
 * @returns {Promise<{ tests: TestResult[], report: string[], hasPlan: boolean }>}
 */
export async function readTap(lines, files) {
  const tree = new TestTree(files)
  const report = []
  let testStart = 0
  let diagnosticsEnd
  for await (const line of lines) {
    if (line.startsWith('# Subtest')) testStart = report.length
    if (line.trim() !== '') report.push(line)
    // The diagnostics of a failure may quote anything, also TAP.
    if (diagnosticsEnd !== undefined) {
      if (line === diagnosticsEnd) diagnosticsEnd = undefined
    } else if (DIAGNOSTICS_START.test(line)) diagnosticsEnd = line.replace('---', '...')
    else if (tree.read(line) && line.startsWith('ok ')) report.length = testStart
  }
  return { tests: tree.finish(), report, hasPlan: tree.hasPlan }
}

function readPoint(text) {
  const [, not, title = '', directive, reason] = POINT.exec(text)
  const isSkipped = directive === 'SKIP' || directive === 'TODO'
  const skipReason = isSkipped ? unescapeTap(reason ?? 'no reason is given') : undefined
  return { isOk: not === undefined, title: unescapeTap(title), skipReason }
}

function unescapeTap(text) {
  return text.replace(/\\([#\\])/g, '$1')
}

/** Follows the tests that have begun and not ended. The outermost is the file, which may have assertions of its own. */
class TestTree {
  hasPlan = false
  #files
  #results = []
  #open = []

  constructor(files) {
    this.#files = files
    this.#begin(files[0])
  }

  /** Returns whether the line closes a test. */
  read(line) {
    const text = line.trimStart()
    if (POINT.test(text)) return this.#add(readPoint(text), Math.floor((line.length - text.length) / INDENT))
    if (text.startsWith('# Subtest')) this.#begin(unescapeTap(text.replace(/^# Subtest:? ?/, '')))
    else if (line.startsWith('# ') && this.#files.includes(line.slice(2))) {
      this.#closeFile()
      this.#begin(line.slice(2))
    } else if (/^1\.\.\d/.test(line)) {
      this.hasPlan = true
      if (line.startsWith('1..0')) this.#record([], 'skipped', /# (?:SKIP )?(.+)/.exec(line)?.[1] ?? 'it has no tests')
    }
    return false
  }

  finish() {
    this.#closeFile()
    return this.#results
  }

  #begin(title) {
    this.#open.push({ title, firstResult: this.#results.length, hasAssertions: false, hasFailed: false })
  }

  #add({ isOk, title, skipReason }, depth) {
    if (this.#open.length > depth + 1) {
      while (this.#open.length > depth + 2) this.#close(false)
      this.#close(isOk, skipReason)
      return true
    }
    const test = this.#open.at(-1)
    if (skipReason !== undefined) this.#record([title], 'skipped', skipReason)
    else if (isOk) test.hasAssertions = true
    else test.hasFailed = true
    return false
  }

  /** A test that is still open has failed: its process has died. */
  #closeFile() {
    if (this.#open.length > 1) this.#add({ isOk: false }, 0)
    if (this.#open[0].hasAssertions || this.#open[0].hasFailed) this.#close(true)
    this.#open = []
  }

  #close(isOk, skipReason) {
    const { firstResult, hasFailed } = this.#open.at(-1)
    const inside = this.#results.slice(firstResult)
    if (hasFailed || (!isOk && !inside.some(({ outcome }) => outcome === 'failed'))) this.#record([], 'failed')
    else if (skipReason !== undefined) this.#record([], 'skipped', skipReason)
    else if (inside.length === 0) this.#record([], 'passed')
    this.#open.pop()
  }

  #record(titles, outcome, reason) {
    const name = [...this.#open.map(({ title }) => title), ...titles].join(' > ')
    this.#results.push({ name, outcome, ...(reason !== undefined && { reason }) })
  }
}
