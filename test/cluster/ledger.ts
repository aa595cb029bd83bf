// A SQLite application that shows lost writes and overlapping instances, and a client that keeps writing to it.
import { setTimeout as delay } from 'node:timers/promises'
import type { InstalledWaiter } from './fixture.ts'

/**
 * Each instance records its lifetime in the database. It lives on for a second after SIGTERM, so that a successor which
 * does not wait would overlap with it. A POST stores its path, and a GET returns everything.
 */
export const LEDGER = `const db = new (require('node:sqlite').DatabaseSync)(process.env.DB)
db.exec('PRAGMA busy_timeout = 5000; PRAGMA journal_mode = WAL')
db.exec('CREATE TABLE IF NOT EXISTS entries (path TEXT); CREATE TABLE IF NOT EXISTS runs (word TEXT, first, last)')
const run = db.prepare('INSERT INTO runs VALUES (?, ?, ?)').run(process.env.WORD, Date.now(), Date.now()).lastInsertRowid
setInterval(() => db.prepare('UPDATE runs SET last = ? WHERE rowid = ?').run(Date.now(), run), 100)
process.on('SIGTERM', () => setTimeout(() => process.exit(), 1000))
require('http').createServer((request, response) => {
  if (request.method === 'POST') db.prepare('INSERT INTO entries VALUES (?)').run(request.url)
  const all = table => request.url === '/all' ? db.prepare('SELECT * FROM ' + table).all() : []
  response.end(JSON.stringify({ word: process.env.WORD, entries: all('entries'), runs: all('runs') }))
}).listen(process.env.PORT)`

const PAUSE_MS = 100
const REQUEST_MS_MAX = 120_000

export interface Contents {
  readonly word: string
  readonly entries: readonly { readonly path: string }[]
  readonly runs: readonly { readonly word: string; readonly first: number; readonly last: number }[]
}

export async function askLedger(waiter: InstalledWaiter, token: string, path = '/', method = 'GET'): Promise<Contents> {
  const headers = { authorization: `Bearer ${waiter.key}`, 'x-waiter-token': token, connection: 'close' }
  const signal = AbortSignal.timeout(REQUEST_MS_MAX)
  const response = await fetch(waiter.routersUrl + path, { method, headers, signal })
  const text = await response.text()
  if (response.status !== 200) throw new Error(`${response.status} ${text.slice(0, 600)}`)
  return JSON.parse(text)
}

export class LedgerWriter {
  readonly acknowledged: string[] = []
  /** The `WORD` of the instance that has answered last. */
  word = ''
  longestWaitMs = 0
  readonly #failures: string[] = []
  readonly #read: () => Promise<Contents>
  readonly #done: Promise<void>
  #isStopped = false

  constructor(waiter: InstalledWaiter, token: string) {
    this.#read = () => askLedger(waiter, token, '/all')
    this.#done = this.#write(path => askLedger(waiter, token, path, 'POST'))
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    await this.#done
  }

  /** Stops writing, and compares the database with what was acknowledged. */
  async audit() {
    await this.stop()
    const { entries, runs } = await this.#read()
    const stored = new Set(entries.map(({ path }) => path))
    const lost = this.acknowledged.filter(path => !stored.has(path))
    const overlaps = runs.filter((run, at) => runs.slice(0, at).some(({ last }) => last >= run.first))
    return { runs, faults: { lost, overlaps, failures: this.#failures } }
  }

  async #write(post: (path: string) => Promise<Contents>): Promise<void> {
    for (let count = 1; !this.#isStopped; count++) {
      const beganMs = performance.now()
      try {
        this.word = (await post(`/${count}`)).word
        this.acknowledged.push(`/${count}`)
      } catch (error) {
        this.#failures.push(`${new Date().toISOString()}: ${error}`)
      }
      this.longestWaitMs = Math.max(this.longestWaitMs, performance.now() - beganMs)
      await delay(PAUSE_MS)
    }
  }
}
