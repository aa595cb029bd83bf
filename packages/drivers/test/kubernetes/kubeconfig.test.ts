import { join } from 'node:path'
import t from 'tap'
import { openConnection } from '../../src/kubernetes/api/connection.ts'

const TEXT = `current-context: süd
clusters: [{name: one, cluster: {server: "https://cluster.example"}}]
contexts: [{name: süd, context: {cluster: one, namespace: shop}}]
`

t.test('a kubeconfig is decoded like other files of users', async t => {
  const directory = t.testdir({ wide: Buffer.from(`\uFEFF${TEXT}`, 'utf16le'), latin: Buffer.from(TEXT, 'latin1') })
  const connection = await openConnection({ kubeconfig: join(directory, 'wide') })
  connection.close()
  t.equal(connection.namespace, 'shop')
  await t.rejects(openConnection({ kubeconfig: join(directory, 'latin') }), /latin: line 1, column 19 is not UTF-8/)
})
