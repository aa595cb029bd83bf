// A Node server whose port is written into its code would need `fixed-port`, and so could neither scale nor have tags.
import { scriptOf } from '../kinds/node/project.ts'
import { parseMember } from '../providers/toml.ts'
import type { Application, Need } from './need.ts'

const SCRIPT = '.waiter/move-port.cjs'
const LISTEN = /\.listen\(\s*(?:\{\s*port\s*:\s*|\{\s*)?(\w*)(\s*[,)}])?/g
/** A command that ends by running one script. The program of a framework, or a second one, may open `$PORT` by itself. */
const ONE_SCRIPT = /^(?:[^&|;]*(?:&&|;))* *(?:exec |cross-env )?(?:\w+=\S* )*(?:node|nodemon|tsx|ts-node) [^&|;]*$/
/** Such code opens a second port, so the written one may be that of a debugger or of metrics. */
const OTHER_PORT =
  /\benv\W{1,2}PORT\b|\bPORT\b.{0,200}\} *= *process\.env|\bserve\(|(?:[Ss]erver|\bio\W{0,2})\(\s*(?:\d|\{\s*port\b)/
/** An address that is only printed does no harm. */
const PRINTED = /\.(?:log|info|debug)\(.*/g
const PAGE = /\.(?:html?|ejs|hbs|pug|vue|svelte)$/
const PAGES_READ_MAX = 500

/** Returns the port of the server, if the code listens only once, on a number, and does not call that address. */
function findWrittenPort(application: Application): number | undefined {
  const { packages, cmd, read, search, searchAll } = application
  const [, name] = /\b(?:npm|yarn|pnpm) (?:run )?([\w:-]+)$/.exec(cmd) ?? []
  const start = name === undefined ? cmd : (scriptOf(parseMember(read('package.json')), name) ?? '')
  if (!packages.includes('node') || !ONE_SCRIPT.test(start) || search(OTHER_PORT)) return undefined
  const [only, other] = searchAll(LISTEN)
  const [, argument = '', end] = only?.match ?? []
  if (only === undefined || other !== undefined || end === undefined) return undefined
  const constant = new RegExp(String.raw`\b(?:const|let|var) ${argument}(?:: number)? *= *(\d+) *(?:;|//|\r?$)`, 'm')
  const port = Number(/^\d+$/.test(argument) ? argument : constant.exec(read(only.path))?.[1])
  return port > 0 && !matchAddress(port).test(start) && !mayCall(application, port) ? port : undefined
}

function matchAddress(port: number): RegExp {
  return new RegExp(
    String.raw`(?:localhost|127\.0\.0\.1)(?::(?:${port}\b|\$\{|["'])|["'],\s*port(?:: *${port}\b|\s*[,}]))`,
  )
}

function mayCall({ paths, read, mayHave }: Application, port: number): boolean {
  const address = matchAddress(port)
  const hasAddress = (text: string): boolean => address.test(text.replaceAll(PRINTED, ''))
  const pages = paths.filter(path => PAGE.test(path)).slice(0, PAGES_READ_MAX)
  return mayHave(hasAddress) || pages.some(path => hasAddress(read(path)))
}

function composeScript(port: number): string {
  return `// Waiter has added this file. The server listens on $PORT, where its code says ${port}.
const { prototype } = require('net').Server
const { listen } = prototype
const move = port => (String(port) === '${port}' ? Number(process.env.PORT || port) : port)
prototype.listen = function (first, ...rest) {
  return listen.call(this, first && first.port ? { ...first, port: move(first.port) } : move(first), ...rest)
}
`
}

export const WRITTEN_PORT_NEED: Need = {
  when: (application, _, keys) => {
    const port = findWrittenPort(application)
    // An owner who has named another port knows that the written one is not the server's.
    if (port === undefined || (keys['fixed-port'] ?? port) !== port) return false
    return !matchAddress(port).test(JSON.stringify(keys['env'] ?? {}))
  },
  edit: {
    name: 'a script that moves the port in the code to $PORT',
    mark: SCRIPT,
    apply: cmd => `export NODE_OPTIONS="--require=\\"$PWD/${SCRIPT}\\" $NODE_OPTIONS"; ${cmd}`,
    files: application => ({ [SCRIPT]: composeScript(findWrittenPort(application)!) }),
  },
}
