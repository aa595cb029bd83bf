import t from 'tap'
import { KubernetesClient, startFakeCluster } from '../src/kubernetes/index.ts'

t.test('a ReplicaSet gets pods that serve', async t => {
  const server = `require('node:http').createServer((q, r) => r.end(process.env.HOSTNAME)).listen(8080, process.env.POD_IP)`
  await using cluster = await startFakeCluster({ images: { web: { command: [process.execPath, '-e', server] } } })
  using api = new KubernetesClient(cluster.kubeconfigPath)
  const created = await api.call('POST', '/apis/apps/v1/namespaces/default/replicasets', {
    metadata: { name: 'a' },
    spec: {
      replicas: 2,
      selector: { matchLabels: { app: 'a' } },
      template: {
        metadata: { labels: { app: 'a' } },
        spec: { containers: [{ name: 'main', image: 'web', readinessProbe: { tcpSocket: { port: 8080 } } }] },
      },
    },
  })
  t.match(created, { status: 201 })
  const ready = () => cluster.pods().filter(pod => pod.status.containerStatuses?.[0]?.ready)
  const pods = await cluster.until(() => ready().length === 2 && ready(), 'two ready pods')
  for (const { metadata, status } of pods) {
    t.equal(await (await fetch(`http://${status.podIP}:8080/`)).text(), metadata.name)
  }
  const scale = '/apis/apps/v1/namespaces/default/replicasets/a/scale'
  t.match(await api.call('PATCH', scale, { spec: { replicas: 0 } }, { contentType: 'application/merge-patch+json' }), {
    status: 200,
  })
  await cluster.until(() => cluster.pods().length === 0, 'no pods')
})
