/** Answers with `$VERSION`. `/begin` begins a job, `/end` ends it, and `/busy` says whether it runs. */
import { createWebApp } from './web-app.ts'

let isBusy = false

createWebApp(['/', '/begin', '/end', '/busy'], ({ url }, response) => {
  if (url === '/begin' || url === '/end') isBusy = url === '/begin'
  if (url === '/busy' && isBusy) response.statusCode = 409
  response.end(process.env.VERSION)
}).listen(Number(process.env.PORT), process.env.HOST)
