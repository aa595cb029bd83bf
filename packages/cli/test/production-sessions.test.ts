import type { JsonObject } from '@waiter/documents'
import t from 'tap'
import type { Files } from './support/folders.ts'
import { deploy, EXISTING, flask, node } from './support/needs.ts'
import { composeBody, composeImageBody } from './support/tokens.ts'

t.test('an affinity that the owner has removed does not come back', async t => {
  const { affinity: _, ...stored } = (await deploy(t, node('express-session'))).body
  const { body, said } = await deploy(t, node('express-session'), {}, { stored })
  t.equal(body['affinity'], undefined)
  t.match(said, 'Write affinity: cookie')
})

t.test('a new token gets what its sessions need', async t => {
  const login = { affinity: 'cookie', 'session-idle-secs': 1800 }
  const page = { ...login, 'session-idle-secs': 300 }
  const mcp = node('@modelcontextprotocol/sdk', 'new StreamableHTTPServerTransport({ sessionIdGenerator })')
  const rows: readonly (readonly [Files, JsonObject, JsonObject])[] = [
    [node('express-session'), {}, login],
    [node('express-session'), { 'session-idle-secs': 5 }, { ...login, 'session-idle-secs': 5 }],
    [node('express-session'), { affinity: 'header:room' }, { affinity: 'header:room' }],
    [node('express-session'), { keep: ['db'] }, { 'keep-warm-secs': 1800 }],
    [node('express-session'), { profile: 'web' }, {}],
    [node('express-session connect-pg-simple'), {}, {}],
    [node('socket.io @socket.io/redis-adapter'), {}, page],
    [node('socket.io-client'), {}, {}],
    [mcp, {}, { ...login, affinity: 'header:mcp-session-id' }],
    [node('@modelcontextprotocol/sdk', 'serve({ sessionIdGenerator: undefined })'), {}, {}],
    [flask('app.config["SECRET_KEY"] = os.urandom(24)'), {}, login],
    [flask('# app.secret_key = os.urandom(24)', '# gradio'), {}, {}],
    [flask('app.secret_key = os.environ.get("KEY") or os.urandom(24)'), {}, login],
    [flask('app.secret_key = os.environ.get("KEY") or os.urandom(24)'), { env: { KEY: 'x' } }, {}],
    [{ 'app.py': 'import streamlit' }, {}, page],
    [{ Procfile: 'web: php -S $HOST:$PORT', 'index.php': '<?php session_start();' }, {}, login],
    [{ Procfile: 'web: sh bin/catalina.sh run', 'webapps/ROOT/index.jsp': '' }, {}, login],
    [{ Procfile: 'web: java -jar a.jar', 'pom.xml': 'spring-boot-starter-security' }, {}, login],
  ]
  for (const [files, keys, expected] of rows) {
    const entries = Object.entries((await deploy(t, files, keys)).body)
    const found = Object.fromEntries(entries.filter(([key]) => /affinity|session|warm/.test(key)))
    t.strictSame(found, expected, JSON.stringify([files, keys]))
  }
})

t.test('only a chosen affinity marks the token, and the mark stays', async t => {
  const files = node('express-session')
  const mark = { 'secrets-wait': 'new-instances', 'guessed-affinity': 'cookie' }
  const { body } = await deploy(t, files, { metadata: { team: 'web' } })
  t.strictSame(body['metadata'], { ...mark, team: 'web' })
  t.strictSame((await deploy(t, files, { metadata: { a: 'b' } }, { stored: body })).body['metadata'], {
    ...mark,
    a: 'b',
  })
  t.strictSame((await deploy(t, files, {}, { stored: body })).body['metadata'], mark)
  t.strictSame((await deploy(t, files, { affinity: 'cookie' })).body['metadata'], undefined)
})

const guessOf = ({ metadata }: JsonObject) => (metadata as JsonObject)['guessed-affinity']

t.test('an affinity waits for evidence unless a session can begin without any', async t => {
  const mcp = 'new StreamableHTTPServerTransport({ sessionIdGenerator })'
  const rows: readonly (readonly [Files, string | undefined])[] = [
    [node('express', 'const hook = { secret: randomUUID() }'), 'cookie'],
    [{ Procfile: 'web: php -S $HOST:$PORT', 'index.php': '<?php session_start();' }, 'cookie'],
    [node('@modelcontextprotocol/sdk', mcp), 'header:mcp-session-id'],
    [{ 'app.py': 'import streamlit' }, undefined],
    [flask('', 'gradio'), undefined],
    [flask('', 'nicegui'), undefined],
    [node('express-session socket.io @socket.io/redis-adapter'), undefined],
  ]
  for (const [files, guess] of rows) t.equal(guessOf((await deploy(t, files)).body), guess, JSON.stringify(files))
})

t.test('a guess ends when the owner writes affinity, or when the application needs it from the first page', async t => {
  const files = node('express-session')
  const { body: stored, plan } = await deploy(t, files)
  const own = { affinity: 'cookie' }
  const grown = await deploy(t, node('express-session socket.io'), {}, { stored })
  const input = { token: 'shop', stored, flagKeys: own, user: 'ann', routerUrl: 'https://waiter.test' }
  for (const body of [
    grown.body,
    (await deploy(t, files, own, { stored })).body,
    composeBody({ ...input, plan: { ...plan, defaults: {} }, fileKeys: {} }),
    composeImageBody({ ...input, image: 'shop', version: '2' }),
  ])
    t.strictSame([body['affinity'], body['metadata']], ['cookie', { 'secrets-wait': 'new-instances' }])
  t.match(grown.said, 'With socket.io, affinity now binds every client')
  const earlier = await deploy(t, files, {}, { stored: grown.body })
  t.equal(guessOf(earlier.body), undefined, 'an affinity without the record counts as chosen by the owner')
})

t.test('rooms in memory get one instance, unless the owner has chosen a number', async t => {
  const mcp = 'new StreamableHTTPServerTransport({ sessionIdGenerator })'
  const rows: readonly (readonly [Files, JsonObject, maxInstances?: number])[] = [
    [node('socket.io'), {}, 1],
    [node('ws', 'new WebSocketServer({ server })'), {}, 1],
    [node('ws', "new (require('ws').Server)({ server })"), {}, 1],
    [flask('', 'Flask_SocketIO[x]>=5\r\n'), {}, 1],
    [node('express-session @modelcontextprotocol/sdk', mcp), {}, 1],
    [node('ws', 'new WebSocket(url)'), {}],
    [node('socket.io @socket.io/redis-adapter'), {}],
    [node('socket.io'), { 'max-instances': 4 }, 4],
    [node('socket.io'), { 'min-instances': 2 }],
    [node('socket.io'), { 'single-instance': false }],
  ]
  for (const [files, keys, expected] of rows) {
    const { body } = await deploy(t, files, keys)
    t.equal(body['max-instances'], expected, JSON.stringify([files, keys]))
    t.strictSame((await deploy(t, files, keys, { stored: body })).body, body)
  }
  const raised = await deploy(t, node('socket.io'), {}, { stored: { ...EXISTING, 'max-instances': 3 } })
  t.match(raised.body, { 'max-instances': 3, affinity: 'cookie' })
  await t.rejects(deploy(t, node('socket.io'), { profile: 'web' }), /max-instances: 1/)
})

t.test('only streams raise the level', async t => {
  t.strictSame((await deploy(t, node('express-session'))).body['concurrency-level'], 80)
  t.strictSame((await deploy(t, node('express-session socket.io'))).body['concurrency-level'], 100)
})

t.test('a dashboard without a list of packages keeps its sessions after --init', async t => {
  for (const [cmd, code] of [
    ['shiny run app.py', 'from shiny import App'],
    ['marimo run app.py', 'import marimo'],
    ['voila a.ipynb', ''],
    ['python app.py', 'import gradio as gr'],
  ] as const) {
    const settings = JSON.stringify({
      build: 'python3 -m venv .venv',
      cmd: `export PATH="$PWD/.venv/bin:$PATH"; ${cmd}`,
    })
    t.strictSame((await deploy(t, { 'app.py': code, 'waiter-app.yaml': settings })).body['affinity'], 'cookie', cmd)
  }
})

t.test("Bokeh's server gets affinity, but its library does not", async t => {
  const files = { 'requirements.txt': 'bokeh', 'app.py': 'from bokeh.io import curdoc\ncurdoc().add_root(plot)' }
  t.equal((await deploy(t, files)).body['affinity'], 'cookie')
  t.equal((await deploy(t, { ...files, Procfile: 'web: python a.py' })).body['affinity'], undefined)
})
