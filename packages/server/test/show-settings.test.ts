import { userInfo } from 'node:os'
import { createServicesConfig } from '@waiter/services'
import t from 'tap'
import { loadSettings } from '../src/config/load-settings.ts'
import { showSettings } from '../src/config/show-settings.ts'

t.test('shows the effective values, including defaults', async t => {
  const settings = loadSettings(undefined)
  const { defaults, token } = createServicesConfig()
  t.strictSame(showSettings(settings)['service-description-defaults'], defaults)
  t.match(showSettings(settings)['token-config'], { 'history-length': 5, 'token-defaults': token.defaults })
  const authenticator = { kind: 'one-user', jwt: 'disabled', 'one-user': { 'run-as-user': userInfo().username } }
  t.match(showSettings(settings)['authenticator-config'], authenticator)
  t.hasProps(showSettings(settings), Object.keys(settings), 'and nothing is left out')
})

t.test('shows configured values, without secrets', async t => {
  const settings = {
    ...loadSettings(undefined),
    'service-description-defaults': { 'max-instances': 7 },
    'password-store-config': { kind: 'configured' as const, configured: { passwords: ['a-secret-of-this-test'] } },
  }
  const shown = showSettings(settings)
  t.match(shown['service-description-defaults'], { 'max-instances': 7, 'min-instances': 1 })
  t.notMatch(JSON.stringify(shown), 'a-secret-of-this-test')
})

t.test('clients of the original Waiter find their intervals, and all messages', async t => {
  const shown = showSettings({ ...loadSettings(undefined), messages: { 'not-found': 'Nothing here' } })
  t.hasStrict(shown, {
    messages: { 'bad-startup-command': 'Invalid startup command', 'not-found': 'Nothing here' },
    'metrics-config': { 'metrics-sync-interval-ms': 250 },
    'scheduler-syncer-interval-secs': 5,
    statsd: 'disabled',
  })
})
