import { isIP } from 'node:net'
import t from 'tap'
import { loadSettings } from '../src/config/load-settings.ts'
import { requireDecisions } from '../src/decisions/decision.ts'
import { guardPublicAddress } from '../src/decisions/public-address.ts'
import { readInstallation } from '../src/decisions/read-installation.ts'

const NAMES: Readonly<Record<string, readonly string[]>> = { outer: ['10.0.0.1', '11.0.0.1'], inner: ['10.0.0.1'] }
const guard = guardPublicAddress({
  resolve: async name => (isIP(name) ? [name] : (NAMES[name] ?? [])),
  listOwn: () => ['127.0.0.1', '10.0.0.1', 'fe80::1', '2a00::1'],
})

t.test('instances listen on a public address only with consent', async t => {
  const directory = t.testdir()
  const rows: [cluster: object, refused: string | undefined, roles?: 'router', kind?: string][] = [
    [{}, undefined],
    [{ host: '::' }, undefined],
    [{ advertise: '172.31.0.1' }, undefined],
    [{ advertise: '100.100.0.1' }, undefined],
    [{ advertise: 'fd00::1' }, undefined],
    [{ advertise: 'inner', host: '0.0.0.0' }, undefined],
    [{ advertise: 'unknown', host: '10.0.0.1' }, undefined],
    [{ advertise: '172.32.0.1' }, '172.32.0.1'],
    [{ advertise: '2a00::1' }, '2a00::1'],
    [{ advertise: 'outer', host: '10.0.0.1' }, '11.0.0.1'],
    [{ advertise: '10.0.0.1', host: '::' }, '2a00::1'],
    [{ advertise: '11.0.0.1', 'allow-public-address': true }, undefined],
    [{ advertise: '11.0.0.1' }, undefined, 'router'],
    [{ advertise: '11.0.0.1' }, undefined, undefined, 'kubernetes'],
  ]
  for (const [cluster, refused, roles = 'both', kind = 'process'] of rows) {
    const settings = loadSettings(undefined, {}, [
      { variable: 'cluster', path: ['cluster-config'], value: cluster },
      { variable: 'kind', path: ['scheduler-config', 'kind'], value: kind },
    ])
    const text = await requireDecisions([guard], readInstallation(settings, directory, roles)).then(() => '', String)
    const named = /public address (\S+), .*add "allow-public-address: true" under cluster-config$/s.exec(text)?.[1]
    t.equal(named ?? (text || undefined), refused, `${JSON.stringify(cluster)} ${roles} ${kind}`)
  }
})
