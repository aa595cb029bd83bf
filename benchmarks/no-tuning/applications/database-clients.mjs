import { connect } from 'node:net'

const IDLE_MS_MAX = 10_000
const POSTGRES_PROTOCOL = 0x30000
/** PostgreSQL's message that it is ready for the next query. */
const READY = 'Z\0\0\0\x05I'

/** Returns a function that sends one query, and resolves to true if it succeeds. */
export function connectDatabase({ kind, host, port }) {
  return kind === 'postgres' ? connectPostgres({ host, port }) : connectStandIn({ host, port })
}

/** A query is one byte, and so is its answer. Answers arrive in order. */
function connectStandIn(address) {
  const open = []
  const socket = connect({ ...address, noDelay: true }).on('error', () => process.exit(1))
  socket.on('data', answers => {
    for (const resolve of open.splice(0, answers.length)) resolve(true)
  })
  return () => {
    socket.write('?')
    return new Promise(resolve => open.push(resolve))
  }
}

/** Each parallel query has a connection of its own, which later queries use again. */
function connectPostgres(address) {
  const idle = new Set()
  const query = Buffer.concat([Buffer.from('Q'), withLength(Buffer.from('select work()\0'))])
  return async () => {
    let [socket] = idle
    if (!idle.delete(socket)) {
      socket = connect({ ...address, noDelay: true, timeout: IDLE_MS_MAX }).setEncoding('latin1')
      socket.on('error', () => undefined).on('close', () => idle.delete(socket))
      socket.on('timeout', () => idle.delete(socket) && socket.destroy())
      const hello = Buffer.from('....user\0postgres\0\0')
      hello.writeInt32BE(POSTGRES_PROTOCOL)
      if ((await exchange(socket, withLength(hello))) === undefined) return false
    }
    const answer = await exchange(socket, query)
    if (answer !== undefined) idle.add(socket)
    return answer?.includes('SELECT 1\0') === true
  }
}

/** Resolves to all that PostgreSQL answers, or to undefined if it closes the connection. */
function exchange(socket, message) {
  return new Promise(resolve => {
    let answer = ''
    const onClose = () => resolve(undefined)
    const onData = piece => {
      answer += piece
      if (!answer.endsWith(READY)) return
      socket.off('data', onData).off('close', onClose)
      resolve(answer)
    }
    socket.on('data', onData).on('close', onClose).write(message)
  })
}

function withLength(body) {
  const length = Buffer.alloc(4)
  length.writeInt32BE(body.length + length.length)
  return Buffer.concat([length, body])
}
