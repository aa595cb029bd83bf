import { readFileSync } from 'node:fs'
import t from 'tap'
import { suggestFirstStep } from '../src/launcher/first-step.ts'

const DEFAULT_URL = 'http://127.0.0.1:9091'
const commandOf = (url: string, isCheckout: boolean): string | undefined =>
  suggestFirstStep(url, { isTerminal: true, isCheckout }).trim().split('\n').at(-1)?.trim()

t.test('on a terminal, the banner of a checkout suggests the command of the README', async t => {
  const readme = readFileSync(new URL('../../../README.md', import.meta.url), 'utf8')
  t.ok(readme.includes(`\n$ ${commandOf(DEFAULT_URL, true)}\n`))
})

t.test('the suggested command names the URL unless it is the default', async t => {
  t.equal(commandOf(DEFAULT_URL, false), 'waiter deploy')
  t.equal(commandOf('http://127.0.0.1:8080', false), 'waiter --url http://127.0.0.1:8080 deploy')
})

t.test('the piped banner names waiter deploy, and has the text of the released versions', async t => {
  t.equal(
    suggestFirstStep(DEFAULT_URL, { isTerminal: false, isCheckout: true }),
    `In another terminal, deploy the example:

  node_modules/.bin/waiter deploy examples/hello

Register a service, then call it; the first request starts it:

  curl -X POST 'http://127.0.0.1:9091/token?token=hello' -H 'content-type: application/json' -d '
    {"cmd": "python3 -m http.server $PORT0", "cpus": 0.1, "mem": 256, "version": "1",
     "health-check-url": "/"}'

  curl -H 'x-waiter-token: hello' http://127.0.0.1:9091/

In a browser on this machine it is at http://hello.localhost:9091/
`,
  )
})
