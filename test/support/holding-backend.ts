/** Answers with its user and process id. `/hold` is answered only after `/release`, and `/holds` says whether it has arrived. */
import type { ServerResponse } from 'node:http'
import { userInfo } from 'node:os'
import { createWebApp } from './web-app.ts'

let held: ServerResponse | undefined
createWebApp(['/', '/hold', '/holds', '/release'], ({ url }, response) => {
  if (url === '/release') held?.end('released')
  if (url === '/hold') held = response
  else response.end(url === '/holds' ? String(held !== undefined) : `${userInfo().username} ${process.pid}`)
}).listen(Number(process.env.PORT), process.env.HOST)
