import t from 'tap'
import { readProject } from '../src/deploy/read-project.ts'
import { warnOfSplitSessions } from '../src/deploy/session-packages.ts'
import type { JsonObject } from '../src/documents/json-document.ts'
import { createFolder, type Files } from './support/folders.ts'

const uses = (...names: string[]): Files => ({
  'package.json': { dependencies: Object.fromEntries(names.map(name => [name, '1'])) },
})
const COOKIE = { affinity: 'cookie' }

t.test('deploy warns if further instances would split what a package keeps in memory', async t => {
  const rows: readonly (readonly [Files, JsonObject, RegExp | undefined])[] = [
    [uses('express', 'socket.io'), {}, /^Several instances may run.* socket\.io keeps .* write max-instances: 1 in /],
    [uses('socket.io'), COOKIE, /rooms.* write max-instances: 1 in /],
    [uses('socket.io'), { 'max-instances': 1 }, undefined],
    [uses('socket.io'), { 'single-instance': true }, undefined],
    [uses('socket.io', '@socket.io/redis-adapter'), {}, /Write affinity: cookie/],
    [uses('socket.io', '@socket.io/redis-adapter'), COOKIE, undefined],
    [uses('express', 'socket.io-client'), {}, undefined],
    [uses('ws'), {}, /ws keeps connected clients/],
    [uses('express-session'), {}, /max-instances: 1 or affinity: cookie/],
    [uses('express-session'), COOKIE, undefined],
    [uses('express-session', 'connect-pg-simple'), {}, undefined],
    [{ 'requirements.txt': '# gradio\r\nFlask_SocketIO[x]>=5\r\n' }, {}, /flask-socketio keeps/],
    [{ 'requirements.txt': '# gradio\nflask\n' }, {}, undefined],
  ]
  for (const [files, body, expected] of rows) {
    const warning = warnOfSplitSessions(await readProject(createFolder(t, files), '.'), body)
    const title = JSON.stringify([files, body])
    if (expected === undefined) t.equal(warning, undefined, title)
    else t.match(warning, expected, title)
  }
})
