import { localAddress } from '@waiter/services'

/** The example application of the README, relative to the root of a checkout. */
export const EXAMPLE = 'examples/hello'

/** The URL that the `waiter` command uses without configuration. */
const DEFAULT_URL = 'http://127.0.0.1:9091'

/** Returns the part of the start-up banner that tells a new user what to try first. */
export function suggestFirstStep(
  url: string,
  { isTerminal, isCheckout }: { readonly isTerminal: boolean; readonly isCheckout: boolean },
): string {
  const flags = url === DEFAULT_URL ? '' : ` --url ${url}`
  const deploying = isCheckout
    ? `In another terminal, deploy the example:\n\n  node_modules/.bin/waiter${flags} deploy ${EXAMPLE}\n`
    : `In another terminal, go to the folder of your application and deploy it:\n\n  waiter${flags} deploy\n`
  return isTerminal ? deploying : `${deploying}\n${suggestApiCalls(url)}`
}

/** Scripts may read the piped banner, so this text must not change between releases. */
function suggestApiCalls(url: string): string {
  const address = localAddress('hello', url)
  return `Register a service, then call it; the first request starts it:

  curl -X POST '${url}/token?token=hello' -H 'content-type: application/json' -d '
    {"cmd": "python3 -m http.server $PORT0", "cpus": 0.1, "mem": 256, "version": "1",
     "health-check-url": "/"}'

  curl -H 'x-waiter-token: hello' ${url}/
${address === undefined ? '' : `\nIn a browser on this machine it is at ${address}\n`}`
}
