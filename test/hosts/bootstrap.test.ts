import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { freePort, runWaiter } from '@waiter/testkit'
import t from 'tap'
import { createHosts, membersOf } from '../support/several-hosts.ts'

t.test('hosts with the same --join and --bootstrap form one cluster, and never a second one', async t => {
  const hosts = createHosts(t)
  writeFileSync(hosts.secretFile, 'a'.repeat(64))
  const port = String(await freePort())
  const shared = ['--join', `127.0.0.10:${port}`, '--bootstrap', 'a', '--secret-file', hosts.secretFile]
  const unpermitted = ['--bootstrap-if', join(hosts.root, 'missing'), '--data-dir', hosts.directoryOf('alone')]
  const cutOff = ['--join', `127.0.0.13:${port}`, '--advertise', '127.0.0.14', '--port', '0', '--name', 'a']
  const alone = runWaiter([...cutOff, '--bootstrap', 'a', '--secret-file', hosts.secretFile, ...unpermitted])

  const a = await hosts.start('a', [], [...shared, '--cluster-port', port, '--bootstrap-if', hosts.secretFile])
  t.match(a.log(), 'starting a new one', 'the named host starts the cluster when no seed answers')
  const b = await hosts.start('b', [], shared)
  t.strictSame((await membersOf(b)).map(({ node }) => node).sort(), ['a-1', 'b-1'], 'another host joins it')

  const emptyDisk = ['--data-dir', hosts.directoryOf('empty'), '--advertise', '127.0.0.12', '--port', '0']
  const again = await runWaiter([...shared, '--name', 'a', '--workers', '1', ...emptyDisk])
  t.equal(again.code, 1, 'the named host does not start another cluster when it has lost its disk')
  t.match(again.stderr, 'waiter cluster leave a-1 --force', 'it says how to replace the old node')
  t.match(
    await alone,
    { code: 1, stderr: /no control node takes this host in/ },
    'without its file, it starts none when alone',
  )
})
