// Plans a folder as `waiter deploy` does, with all that its application needs in production.
import { execFileSync } from 'node:child_process'
import type { JsonObject } from '@waiter/documents'
import type { Test } from 'tap'
import { type Circumstances, meetNeeds } from '../../../buildpack/src/production/meet-needs.ts'
import { openSource } from '../../src/deploy/folder/open-source.ts'
import { readProject } from '../../src/deploy/folder/read-project.ts'
import { createFolder, type Files } from './folders.ts'
import { planFolder } from './plans.ts'
import { composeBody } from './tokens.ts'

export const node = (names: string, code = ''): Files => ({
  'package.json': {
    scripts: { start: 'node server.js' },
    dependencies: Object.fromEntries(names.split(' ').map(name => [name, '1'])),
  },
  'server.js': code,
})
export const flask = (code = '', more = ''): Files => ({
  'requirements.txt': `flask\n${more}`,
  'app.py': `app = Flask(__name__)\n${code}`,
})
export const DJANGO = {
  'requirements.txt': 'django',
  'manage.py': 'import django',
  'shop/wsgi.py': '',
  'shop/asgi.py': 'application = ProtocolTypeRouter({"http": get_asgi_application()})',
  'shop/settings.py': 'ALLOWED_HOSTS = []\nASGI_APPLICATION = "shop.asgi.application"',
}
export const HOSTS = { hosts: ['*.example.org', 'example.com/shop'] }
export const EXISTING = { cmd: 'serve', release: 'r', 'deploy-plan': 'Node' }

export async function deploy(t: Test, files: Files, fileKeys: JsonObject = {}, more: Partial<Circumstances> = {}) {
  const directory = createFolder(t, files)
  const known = { token: 'shop', stored: {}, secrets: [], routerUrl: 'https://waiter.test', ...more }
  const before = await planFolder(directory, known)
  const source = openSource(await readProject(directory, '.'))
  const { plan, notes, dataNote, exposures } = meetNeeds(source, before, { ...known, given: [fileKeys] })
  return {
    before,
    plan,
    dataNote,
    said: [...notes, ...exposures.map(({ text }) => text)].join('\n'),
    body: composeBody({ ...known, plan, fileKeys, user: 'ann' }),
  }
}

/** Runs a command with stand-ins for the servers, which print a variable or their arguments. */
export function run(cmd: unknown, printed: string, env: Record<string, string> = {}): string {
  const servers = ['node', 'python', 'gunicorn', 'bundle', 'php'].map(name => `${name}() { echo "$${printed}"; }; `)
  return execFileSync('/bin/bash', ['--norc', '-c', servers.join('') + cmd], { env, encoding: 'utf8' }).trim()
}
