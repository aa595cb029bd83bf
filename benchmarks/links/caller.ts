// A service that calls the token `callee`. `/VARIABLE/CLIENT/COUNT` makes that many calls, one after the other, to the variable's URL.
import { createServer, get } from 'node:http'
import { text } from 'node:stream/consumers'

const headers = { 'x-waiter-token': 'callee' }
const CLIENTS: Readonly<Record<string, (url: string) => Promise<string>>> = {
  fetch: async url => await (await fetch(url, { headers })).text(),
  kept: url => new Promise(resolve => get(url, { headers }, answer => resolve(text(answer)))),
  new: url => new Promise(resolve => get(url, { headers, agent: false }, answer => resolve(text(answer)))),
}

createServer(async ({ url = '' }, response) => {
  const [, variable = '', client = '', count] = url.split('/')
  const answers = new Set<string>()
  for (let made = 0; made < Number(count); made++) answers.add(await CLIENTS[client]!(process.env[variable]!))
  response.end([...answers].join() || 'ok')
}).listen(Number(process.env['PORT0']), '127.0.0.1')
