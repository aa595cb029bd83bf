/**
 * Appends each request for `/jobs/…` to the file of its first argument. `/jobs/moved` gets a redirect, and `/jobs/held`
 * ends when a request for `/release` arrives.
 */
import { createWebApp } from './web-app.ts'

const { appendFileSync } = process.getBuiltinModule('node:fs')

const released = Promise.withResolvers<void>()
createWebApp(['/', '/up', '/jobs/*', '/release'], async ({ method, url = '', headers }, response) => {
  if (url.startsWith('/jobs/')) appendFileSync(process.argv[2]!, `${JSON.stringify({ method, url, headers })}\n`)
  if (url === '/release') released.resolve()
  if (url === '/jobs/held') await released.promise
  if (url === '/jobs/moved') response.writeHead(302, { location: '/jobs/followed' })
  response.end('from the application')
}).listen(Number(process.env['PORT0']))
