import t from 'tap'
import { loadSettings } from '../src/config/load-settings.ts'
import { findOpenAccess } from '../src/decisions/open-access.ts'

t.test('warns about remote access without authentication', t => {
  const keys = `{ keys: [{ user: alice, sha256: ${'a'.repeat(64)} }] }`
  const withKeys = {
    WAITER_AUTHENTICATOR_CONFIG__KIND: 'api-keys',
    WAITER_AUTHENTICATOR_CONFIG__API_KEYS: keys,
  }
  const rows: [story: string, environment: Record<string, string>, isOpen: boolean][] = [
    ['the defaults', {}, false],
    ['localhost', { WAITER_HOST: 'localhost' }, false],
    ['another loopback address', { WAITER_HOST: '127.8.0.1' }, false],
    ['IPv6 loopback', { WAITER_HOST: '::1' }, false],
    ['every address', { WAITER_HOST: '0.0.0.0' }, true],
    ['every IPv6 address', { WAITER_HOST: '::' }, true],
    ['an address of the network', { WAITER_HOST: '10.9.0.1' }, true],
    ['a name', { WAITER_HOST: 'waiter.example.com' }, true],
    ['every address, with logins', { WAITER_HOST: '0.0.0.0', ...withKeys }, false],
  ]
  for (const [story, environment, isOpen] of rows)
    t.equal(findOpenAccess(loadSettings(undefined, environment)) !== undefined, isOpen, story)
  const { problem, choices } = findOpenAccess(loadSettings(undefined, { WAITER_HOST: '0.0.0.0' })) ?? {}
  t.match(problem, /anyone who can reach this Waiter \(host: 0\.0\.0\.0\) can run commands/)
  t.match(choices?.join('\n'), /authenticator-config\.kind.*--host 127\.0\.0\.1/s)
  t.end()
})
