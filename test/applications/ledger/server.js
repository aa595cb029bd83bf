// Keeps its entries in memory and saves all of them with each write, as json-server does. Two instances would
// overwrite each other's entries.
import { appendFileSync } from 'node:fs'
import { DatabaseSync } from 'node:sqlite'
import express from 'express'

const { DATA, PORT, RELEASE } = process.env
const note = event => appendFileSync(`${DATA}/lives`, `${event} ${process.pid}\n`)
note('start')
process.on('exit', () => note('end'))

const database = new DatabaseSync(`${DATA}/ledger.db`)
database.exec('CREATE TABLE IF NOT EXISTS ledger (id INTEGER PRIMARY KEY, entries TEXT)')
const entries = JSON.parse(database.prepare('SELECT entries FROM ledger').get()?.entries ?? '[]')
const save = database.prepare('INSERT OR REPLACE INTO ledger VALUES (1, ?)')

const app = express()
app.get('/status', (_request, response) => response.send('ok'))
app.get('/entries', (_request, response) => response.json(entries))
app.post('/entries/:entry', (request, response) => {
  entries.push(request.params.entry)
  save.run(JSON.stringify(entries))
  response.json({ release: RELEASE, pid: process.pid })
})
app.get('/events', (_request, response) => response.type('text/event-stream').write(': open\n\n'))
app.listen(PORT)

// The pause stands for a checkpoint. It exposes a successor that starts before this process has ended.
process.on('SIGTERM', () => setTimeout(() => process.exit(0), 200))
