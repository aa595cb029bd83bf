import { APP_FILE } from '../documents/app-file.ts'
import { isMap, type JsonObject } from '../documents/json-document.ts'
import type { Project } from './plan.ts'

interface SessionPackage {
  /** The names under which npm and PyPI have it. */
  readonly name: RegExp
  /** The state that the package keeps in an instance's memory. */
  readonly keeps: string
  /** The packages that move this into a store which all instances share. */
  readonly sharedBy?: RegExp
  /** Says whether `affinity` alone is enough, or is needed together with a shared store. */
  readonly affinity?: 'suffices' | 'with-store'
}

const SESSION_PACKAGES: readonly SessionPackage[] = [
  {
    name: /^(?:socket\.io|@nestjs\/platform-socket\.io|flask-socketio|python-socketio)$/,
    keeps: 'sessions and rooms',
    sharedBy: /^(?:@socket\.io\/(?!cluster-).+-adapter|socket\.io-redis)$/,
    affinity: 'with-store',
  },
  { name: /^(?:ws|express-ws|@fastify\/websocket)$/, keeps: 'connected clients', sharedBy: /^(?:io)?redis$/ },
  {
    name: /^(?:express-session|@fastify\/session)$/,
    keeps: 'sessions',
    sharedBy: /^connect-(?:redis|mongo|pg|session-|sqlite|dynamodb|memcached)|session-store|^express-\w+-session$/,
    affinity: 'suffices',
  },
  { name: /^(?:streamlit|gradio|nicegui|shiny)$/, keeps: 'sessions', affinity: 'suffices' },
]

/** Returns a line for a token that may get several instances, although the folder's packages keep state in memory. */
export function warnOfSplitSessions(project: Project, body: JsonObject): string | undefined {
  if (body['single-instance'] === true || body['max-instances'] === 1) return undefined
  const packages = listPackages(project)
  const hasAffinity = body['affinity'] !== undefined
  for (const { name, keeps, sharedBy, affinity } of SESSION_PACKAGES) {
    const found = packages.find(one => name.test(one))
    if (found === undefined || (hasAffinity && affinity === 'suffices')) continue
    const lead = 'Several instances may run under load'
    if (!packages.some(one => sharedBy?.test(one))) {
      const way = affinity === 'suffices' ? 'max-instances: 1 or affinity: cookie' : 'max-instances: 1'
      return `${lead}, and ${found} keeps ${keeps} in the memory of each. To keep them together, write ${way} in ${APP_FILE}.`
    }
    if (affinity === 'with-store' && !hasAffinity)
      return `${lead}, and a client of ${found} must stay with one. Write affinity: cookie in ${APP_FILE}.`
  }
  return undefined
}

function listPackages({ folder, manifest }: Project): readonly string[] {
  const dependencies = manifest?.['dependencies']
  const requirements = folder.has('requirements.txt') ? folder.read('requirements.txt') : ''
  return [
    ...(isMap(dependencies) ? Object.keys(dependencies) : []),
    ...(requirements.toLowerCase().match(/^[\w.-]+/gm) ?? []).map(name => name.replaceAll('_', '-')),
  ]
}
