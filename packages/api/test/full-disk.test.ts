import { hash } from 'node:crypto'
import type { DiskReport } from '@waiter/services/data'
import t from 'tap'
import { startTestRouter } from '../../router/test/support/started-router.ts'

const MIB = 2 ** 20
const FULL: DiskReport = {
  host: 'host-1',
  node: 'node-1',
  path: '/srv/private',
  'size-bytes': 100 * MIB,
  'free-bytes': 0,
  lacks: 'space',
  users: [
    { kind: 'data-directory', name: 'private-shop', bytes: 50 * MIB },
    { kind: 'data-directory', name: 'private-blog', bytes: 30 * MIB },
    { kind: 'running-instances', name: 'private-job', bytes: 10 * MIB },
  ],
}
const withKey = (key: string) => ({ authorization: `Bearer ${key}` })

let disks = [FULL]
const { call, json } = await startTestRouter(t, {
  hasPublicMetrics: true,
  listFullDisks: async () => disks,
  findContactProblem: (advice = 'Check the network.') => `Router is cut off. ${advice}`,
  authentication: {
    authenticator: { kind: 'api-keys', keys: [{ principal: 'bob', sha256: hash('sha256', 'key-of-bob') }] },
    secrets: ['a secret of this test'],
    clusterName: 'waiter',
    cookie: { maxAgeSecs: 60, sameSite: 'lax' },
  },
})

t.test('without a valid login, a full disk is described without tokens and paths', async t => {
  for (const headers of [{}, withKey('wrong')]) {
    t.strictSame(await json({ path: '/status', headers }), {
      status: 'ok',
      warnings: [
        "The disk of Waiter's data directory on node-1 is full: 0 bytes of 100 MiB are free. Largest: data directory " +
          '(80 MiB), running instances (10 MiB). An administrator can see and free space with `waiter disk`.',
      ],
    })
    const { text } = await call({ path: '/metrics?format=prometheus', headers })
    t.match(text, new RegExp(`^waiter_disk_used_bytes{.*kind="data-directory".*} ${80 * MIB}$`, 'm'))
    t.notMatch(text + (await call({ path: '/ready', headers })).text, /private/)
  }
})

t.test('a user sees the tokens that fill a disk, and only an administrator frees it', async t => {
  const headers = withKey('key-of-bob')
  t.match((await call({ path: '/status', headers })).text, /private on node-1 .* of private-shop \(50 MiB\)/)
  t.match((await call({ path: '/metrics?format=prometheus', headers })).text, /token="private-shop"/)
  for (const line of ['GET /cluster/disks', 'POST /cluster/disks', 'DELETE /temporary-files?token=private-job']) {
    const [method = '', path = ''] = line.split(' ')
    t.equal((await call({ method, path, headers })).status, 403, line)
  }
})

t.test('/ready blames the disk of its own host instead of the network', async t => {
  t.match(await call({ path: '/ready' }), { status: 503, text: /cut off\. The disk .* is full/ })
  disks = [{ ...FULL, host: 'host-2', node: 'node-2' }]
  t.match(await call({ path: '/ready' }), { status: 503, text: /cut off\. Check the network/ })
})
