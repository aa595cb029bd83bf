// A backend that needs a second to start. It answers with its process id, and those of the token in $NEXT and its successors.
import { get } from 'node:http'
import { text } from 'node:stream/consumers'
import { createWebApp } from './web-app.ts'

const { PORT0, NEXT, ROUTER = '' } = process.env
/** The first `fetch` of a process loads code for about 100 ms, which a measurement would count as Waiter's. */
const ask = (token: string): Promise<string> =>
  new Promise(resolve => get(ROUTER, { headers: { 'x-waiter-token': token } }, answer => resolve(text(answer))))

const server = createWebApp(['/'], async ({ url }, response) => {
  response.end(`${process.pid}${url === '/' && NEXT !== undefined ? ` ${await ask(NEXT)}` : ''}`)
})
setTimeout(() => server.listen(Number(PORT0), '127.0.0.1'), 1_000)
