import { connect } from 'node:net'
import { createInterface } from 'node:readline'

/** Connects to the stand-in of ../database.ts, which describes the lines. */
export function connectDatabase(address) {
  const open = new Map()
  let asked = 0
  const socket = connect({ ...address, noDelay: true }).on('error', () => process.exit(1))
  createInterface({ input: socket }).on('line', line => {
    const [id, count] = line.split(' ').map(Number)
    open.get(id)(count)
    open.delete(id)
  })
  const ask = (command, value) =>
    new Promise(resolve => {
      open.set(++asked, resolve)
      socket.write(`${asked} ${command} ${value}\n`)
    })
  return { query: seconds => ask('query', seconds), count: key => ask('count', key) }
}
