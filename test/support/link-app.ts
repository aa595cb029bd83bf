import { type Description, describeService } from './services.ts'

/**
 * A Node program without dependencies. `/call/VARIABLE/PATH` fetches that path through a link, with the headers in the
 * query, and answers with the status and the body. `/socket/VARIABLE` reads a WebSocket's message, and `/url/VARIABLE`
 * shows a link's URL. `/h2/VARIABLE` calls over HTTP/2, which a service with `backend-proto: h2c` serves. Other paths
 * describe their request.
 */
const LINK_APP = `
const { env } = process
const describe = ({ url, headers }) => JSON.stringify({
  name: env.NAME, url, caller: headers["x-waiter-caller"], user: headers["x-waiter-auth-principal"], authorization: headers.authorization,
})
async function answer(request) {
  const { pathname, searchParams } = new URL(request.url, "http://app")
  const [, verb, variable, ...rest] = pathname.split("/")
  if (verb === "url") return env[variable]
  if (verb === "socket") return new Promise((resolve, reject) => {
    Object.assign(new WebSocket(env[variable] + "/ws"), { onmessage: ({ data }) => resolve(data), onerror: reject })
  })
  if (verb === "h2") {
    const session = require("node:http2").connect(env[variable]).on("error", () => {})
    return require("node:stream/consumers").text(session.request()).finally(() => session.close())
  }
  if (verb !== "call") return describe(request)
  const called = await fetch(env[variable] + "/" + rest.join("/"), { headers: [...searchParams] })
  return called.status + " " + (await called.text())
}
process.on("SIGTERM", () => process.exit())
require("node:" + env.MODULE)
  .createServer(async (request, response) => response.end(await answer(request).catch(error => "failed " + (error.cause ?? error))))
  .on("upgrade", (request, socket) => {
    const key = request.headers["sec-websocket-key"] + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"
    const accept = require("node:crypto").hash("sha1", key, "base64")
    const text = Buffer.from(describe(request))
    socket.on("error", () => {}).write(["HTTP/1.1 101 OK", "upgrade: websocket", "connection: upgrade", "sec-websocket-accept: " + accept, "", ""].join("\\r\\n"))
    socket.end(Buffer.concat([Buffer.from([129, text.length]), text]))
  })
  .listen(env.PORT, env.HOST)
`

/** Runs `LINK_APP`. @param node the program on the service's platform */
export function linkService(name: string, changes: Description = {}, node: string = process.execPath): Description {
  return describeService(`exec ${node} -e "$SOURCE"`, {
    env: { NAME: name, SOURCE: LINK_APP, MODULE: changes['backend-proto'] === 'h2c' ? 'http2' : 'http' },
    'concurrency-level': 10,
    ...changes,
  })
}
