/**
 * `/job` answers at once, and leaves a job behind. The job takes `$JOB_MS`, and at least until `/busy` has been asked, so
 * that no test depends on the speed of the machine. Events go to the file in `$LOG`.
 */
import { appendFileSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import { createWebApp } from './web-app.ts'

const note = (event: string): void => appendFileSync(process.env.LOG!, `${event}\n`)
const asked = Promise.withResolvers<void>()
let isBusy = false

async function work(): Promise<void> {
  isBusy = true
  await Promise.all([delay(Number(process.env.JOB_MS)), asked.promise])
  isBusy = false
  note('finished')
}

createWebApp(['/', '/job', '/busy'], ({ url, headers }, response) => {
  if (url === '/job') void work()
  if (url === '/busy') {
    response.statusCode = isBusy ? 409 : 200
    note(`${headers['x-waiter-request-type']} ${response.statusCode}`)
    asked.resolve()
  }
  response.end()
}).listen(Number(process.env.PORT), process.env.HOST)

process.on('SIGTERM', () => {
  note('stopped')
  process.exit(0)
})
