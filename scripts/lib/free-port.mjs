import { createServer } from 'node:net'
import { parseArgs } from 'node:util'

/**
 * Ends this process when the port that Waiter is to listen on is in use: better now than after an installation that takes
 * a minute. A port that only the configuration file knows is checked by Waiter itself.
 *
 * @param {string[]} args of `npm start`
 */
export async function requireFreePort(args) {
  const { port, host } = readAddress(args)
  if (!Number.isInteger(port) || port < 1 || port > 65_535) return
  const code = await new Promise(resolve => {
    const server = createServer()
    server.once('error', error => resolve(error.code))
    server.listen({ host, port, exclusive: true }, () => server.close(() => resolve(undefined)))
  })
  if (code !== 'EADDRINUSE') return
  console.error(
    `waiter: port ${port} on ${host} is in use: stop what uses it, or choose another with --port P (0: any free one)`,
  )
  process.exit(1)
}

function readAddress(args) {
  const string = { type: 'string' }
  const options = { port: string, host: string, config: string, help: { type: 'boolean' } }
  const { values } = parseArgs({ args, options, strict: false })
  const fallback = values.config === undefined ? 9091 : undefined
  return {
    port: values.help === true ? 0 : Number(values.port ?? process.env.WAITER_PORT ?? fallback),
    host: String(values.host ?? process.env.WAITER_HOST ?? '127.0.0.1'),
  }
}
