import t from 'tap'
import { startTestRouter } from '../../router/test/support/started-router.ts'
import { accessOf } from '../src/api-access.ts'

t.test('each path requires the access that its specification declares', async t => {
  const { call } = await startTestRouter(t)
  const { paths } = JSON.parse((await call({ path: '/openapi.json' })).text)
  t.ok(Object.keys(paths).length > 60)
  for (const [path, methods] of Object.entries(paths))
    for (const [method, { 'x-permission': permission }] of Object.entries(methods)) {
      const isOpen = accessOf(path.replaceAll(/\{[^}]+\}/g, 'x')) === 'open'
      t.equal(isOpen, permission === 'public', `${method} ${path}: ${permission}`)
    }
})

t.test('a path that resembles a public one is not public', async t => {
  for (const path of [
    '/status/x',
    '/images/a/b',
    '/metrics',
    '/metrics/external',
    '/openapi.json/',
    '/x/status',
    '/.well-known',
    '',
  ])
    t.equal(accessOf(path), 'user', path)
  for (const path of ['/', '/status', '/images/x', '/favicon.ico']) t.equal(accessOf(path), 'open', path)
})
