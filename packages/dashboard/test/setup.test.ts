import { createServicesConfig, type TokenRecord } from '@waiter/services'
import type { CertificateStatus } from '@waiter/status'
import t from 'tap'
import { describeHosts, describeReleases, describeSettings, describeSize } from '../src/feed/describe-setup.ts'

const config = createServicesConfig()
const core = { cmd: 'serve', cpus: 1, mem: 256, version: '1', 'run-as-user': 'alice' }
const tokenOf = (changes: object) => ({ ...core, owner: 'alice', 'last-update-time': 7, ...changes }) as TokenRecord

t.test('each setting says where its value comes from', async t => {
  const written = { ...core, 'scaling-policy': 'adaptive' } as const
  const token = tokenOf({ ...written, 'run-as-user': undefined, 'no-wake': ['/ping'] })
  const { settings } = describeSettings({ token, core: written, overrides: { mem: 512 }, config })
  const byName = Object.fromEntries(settings.map(({ name, value, source }) => [name, `${value} ${source}`]))
  t.match(byName, {
    cmd: 'serve written',
    mem: '512 override',
    'min-instances': '0 default',
    'max-instances': '500 default',
    'no-wake': '["/ping"] written',
  })
  t.notOk(byName['run-as-user'], 'a token without a user runs as whoever asks')
  t.strictSame(describeSize(token, { overrides: { mem: 512 }, config }), { sinceMs: 7, mem: 512, cpus: 1 })
  const invalid = describeSettings({
    token: tokenOf({ cmd: undefined }),
    core: undefined,
    overrides: undefined,
    config,
  })
  t.match(invalid.settings[0], { name: 'cpus' }, 'an incomplete token shows what it has')
})

t.test('the values of variables are never described', async t => {
  const hidden = { env: { KEY: 'hunter2' }, 'pod-template': { spec: { value: 'hunter2' } } }
  for (const token of [tokenOf({ ...hidden, previous: hidden }), undefined]) {
    const described = describeSettings({ token, core: { ...core, ...hidden }, overrides: undefined, config })
    t.strictSame(described.variables, ['KEY'])
    t.notMatch(JSON.stringify(described), 'hunter2')
  }
})

t.test('host names get their certificates', async t => {
  const valid = { name: 'a.example', state: 'valid', url: 'https://a.example:8443/api' } as CertificateStatus
  const failing = { name: 'b.example', state: 'failing', url: null } as CertificateStatus
  const urls = ['http://app.localhost:9091/', 'http://a.example:9091/api', 'http://b.example/']
  t.strictSame(describeHosts(tokenOf({ hosts: ['*.c.example'] }), urls, [valid, failing]), [
    { name: 'app.localhost', url: urls[0], certificate: null },
    { name: 'a.example/api', url: valid.url, certificate: valid },
    { name: 'b.example', url: urls[2], certificate: failing },
    { name: '*.c.example', url: null, certificate: null },
  ])
})

t.test('a version is listed with its release, or else its image', async t => {
  const records = [{ release: 'sha256:1', image: 'node' }, { image: 'nginx' }, {}]
  const versions = records.map((record, at) => ({ etag: `E-${at}`, record: tokenOf(record) }))
  t.strictSame(describeReleases(versions), { 'E-0': 'sha256:1', 'E-1': 'nginx' })
})
