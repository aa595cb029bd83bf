import type { Need, Sessions } from './need.ts'

/** An open page holds a stream, which keeps its instance. The time only has to cover a lost connection. */
const PAGE: Sessions = { affinity: 'cookie', idleSecs: 300, hasStreams: true, beginsUnseen: true }
/** A login begins with a cookie of the application. Until then, a client may use any instance. */
const LOGIN: Sessions = { affinity: 'cookie', idleSecs: 1800 }
const SOCKET_IO = /^(?:socket\.io|@nestjs\/platform-socket\.io|flask-socketio|python-socketio)$/
const RANDOM_KEY =
  /(?:secret_key["'\]]*\s*=|\bsecret\s*:)[^\n]{0,100}\b(?:urandom|token_(?:hex|urlsafe|bytes)|uuid4|get_random_secret_key|randomBytes|randomUUID)\(/i
const VARIABLE = /(?:process\.env\.|(?:env(?:iron)?(?:\.get|\.str)?[[(]|\bconfig\()\s*["'])(\w+)/g
const WORKERS = /\b(?:gunicorn|uvicorn) (?!.*--preload).*?(?:-w ?|--workers[ =])(?!1\b)/

/** A token has one `affinity`, which the first entry that applies chooses. */
export const SESSION_NEEDS: readonly Need[] = [
  {
    package: /^(?:express-session|@fastify\/session|koa-generic-session|koa-session-minimal)$/,
    unlessPackage:
      /^connect-(?:redis|mongo|pg|session-|sqlite|dynamodb|memcached|typeorm)|session-store|^express-\w+-session$|^koa-redis$/,
    sessions: LOGIN,
  },
  { package: /^(?:gradio|nicegui|chainlit)$/, sessions: { ...PAGE, idleSecs: LOGIN.idleSecs } },
  { package: /^python-fasthtml$/, sessions: LOGIN },
  { package: /^flask-session$/, code: /SESSION_TYPE.{1,60}(?:filesystem|cachelib)/, sessions: LOGIN },
  { package: /^cherrypy$/, code: /\bcherrypy\.session\b/, sessions: LOGIN },
  {
    package: /^django$/,
    code: /sessions\.backends\.(?:file|cache)["']/,
    unlessCode: /redis|memcache/i,
    sessions: LOGIN,
  },
  {
    name: 'code that makes a random secret key',
    code: RANDOM_KEY,
    // The random key may be only the fallback for a variable.
    when: ({ search }, isSet) => ![...search(RANDOM_KEY)!.match[0].matchAll(VARIABLE)].some(([, name]) => isSet(name!)),
    sessions: LOGIN,
    advise: ({ search, cmd }) => {
      const { path, match } = search(RANDOM_KEY)!
      if (/env/.test(match[0])) return undefined
      const workers = WORKERS.test(cmd) ? ", and the server's workers refuse each other's logins" : ''
      const value = path.endsWith('.py') ? 'os.environ["SECRET_KEY"]' : 'process.env.SECRET_KEY'
      return `${path} makes a new secret key in each process, so each restart ends all logins${workers}. Use ${value} there, and set that secret.`
    },
  },
  {
    name: 'PHP',
    cmd: /\bphp[\d.]* |\.waiter\/apache\.sh/,
    code: /\bsession_start\(|\$_SESSION\b|SESSION_DRIVER', 'file'/,
    sessions: LOGIN,
  },
  {
    name: 'Java',
    file: /^(?:pom\.xml|build\.gradle(?:\.kts)?)$/,
    code: /\bHttpSession\b|@Session(?:Scope|Attributes)|starter-security|\bvaadin\b/,
    unlessCode: /spring-session|starter-session|\bSTATELESS\b/,
    sessions: LOGIN,
  },
  // Servlet containers keep sessions in memory, and a JSP page begins one by default.
  { name: 'Java', file: /\.(?:war|jsp)$|(?:^|\/)WEB-INF\/web\.xml$/, sessions: LOGIN },
  { name: 'Rack', file: /^Gemfile$/, code: /Rack::Session::Pool/, sessions: LOGIN },
  { name: 'Sinatra', file: /^Gemfile$/, code: /\benable :sessions/, unlessCode: /session_secret/, sessions: LOGIN },
  { name: 'the session store', file: /^go\.mod$/, code: /\/memstore"|NewFilesystemStore\(/, sessions: LOGIN },
  { name: 'scs', file: /^go\.mod$/, code: /\bscs\.New\(/, unlessCode: /\.Store = /, sessions: LOGIN },
  { name: 'the session store', file: /^Cargo\.toml$/, code: /\bMemoryStore::|\bKey::generate\(/, sessions: LOGIN },
  { package: /^astro$/, code: /\bAstro\.session\b/, unlessCode: /\bdriver:/, sessions: LOGIN },
  { package: /^(?:streamlit|shiny|panel|voil[aà]|marimo|solara)$/, sessions: PAGE },
  // Many applications use the package only to draw, so the command must run its server.
  { name: 'Bokeh', cmd: /\b(?:bokeh|waiter_bokeh\.py) serve /, sessions: PAGE },
  { package: SOCKET_IO, sessions: PAGE },
  {
    name: 'MCP',
    package: /^(?:@modelcontextprotocol\/(?:sdk|server|node)|(?:fast|fastapi-)?mcp)$/,
    code: /mcp-session-id|sessionIdGenerator(?!:\s*undefined)|\b(?:FastMCP|FastApiMCP|MCPServer|StreamableHTTPSessionManager)\(/i,
    unlessCode: /\bstateless(?:_http)?\s*=\s*True/,
    sessions: { affinity: 'header:mcp-session-id', idleSecs: 1800, hasStreams: true },
  },
  {
    package: SOCKET_IO,
    unlessPackage: /^(?:@socket\.io\/(?!cluster-).+-adapter|socket\.io-redis|nicegui|chainlit)$/,
    unlessCode: /\b(?:message_queue|client_manager)\s*=/,
    commonState: 'sessions and rooms',
  },
  {
    package: /^(?:ws|express-ws|@fastify\/websocket)$/,
    unlessPackage: /^(?:io)?redis$/,
    // Many applications use `ws` only as a client.
    code: /WebSocketServer\b|\b(?:ws|websocket)\.Server\b|['"]\)\.Server\b|\bServer\b.*['"]ws['"]|express-ws|@fastify\/websocket/i,
    commonState: 'connected clients',
  },
  { package: /^channels$/, code: /InMemoryChannelLayer/, commonState: 'groups' },
  { name: 'MCP over SSE', code: /new SSEServerTransport\(|\.run\(.{0,20}["']sse["']/, commonState: 'sessions' },
]
