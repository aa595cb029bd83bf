// The readiness probe: node check-ready.mjs POD_IP PORT SERVICE_URL
// A Service without ready pods refuses all connections. So a pod that fails /ready leaves the Service only if another
// router there passes it. Release 0.2.0 has no /ready, and is judged by /status alone.
import { get } from 'node:http'

const [address, port, service] = process.argv.slice(2)
const pod = `http://${address.includes(':') ? `[${address}]` : address}:${port}`
/** Each new connection to the Service reaches a random router, which may be this one. */
const SAMPLES = 8

/** Resolves to the status of the response, or to 0 if there is none in time. */
function ask(url, timeoutMs) {
  return new Promise(resolve => {
    const options = { agent: false, headers: { host: 'localhost' }, signal: AbortSignal.timeout(timeoutMs) }
    get(url, options, response => resolve(response.resume().statusCode)).on('error', () => resolve(0))
  })
}

async function findProblem() {
  const [status, ready] = await Promise.all([ask(`${pod}/status`, 7_000), ask(`${pod}/ready`, 7_000)])
  if (status !== 200) return `/status answered ${status || 'nothing'}`
  if (ready !== 503) return undefined
  const others = await Promise.all(Array.from({ length: SAMPLES }, () => ask(`${service}/ready`, 2_000)))
  return others.includes(200) ? '/ready answered 503, and other routers are ready' : undefined
}

const problem = await findProblem()
if (problem !== undefined) console.log(problem)
process.exit(problem === undefined ? 0 : 1)
