// chart-main.ts CHART ARCHIVE
// Runs inside a test cluster. The nodes get the image only from the archive, so the chart must name exactly that image.
import { deepStrictEqual } from 'node:assert'
import { request } from '@waiter/testkit'
import { apply, findWaiter, helm, IMAGES, kubectl } from '../../../test/cluster/fixture.ts'
import { installPackedChart } from '../../../test/cluster/installation.ts'
import { NODES, STATE } from '../../../test/cluster/layout.ts'
import { run } from '../../../test/support/namespaces/commands.ts'

const LOAD = 'gzip --decompress <"$0" | ctr --address "$1" --namespace k8s.io images import -'
const SERVER = `require('node:http').createServer((_, response) => response.end('awake')).listen(process.env.PORT)`

const [chart = '', archive = ''] = process.argv.slice(2)
await helm(['lint', '--strict', chart])
await Promise.all(
  NODES.map(node => run('bash', ['-o', 'pipefail', '-c', LOAD, archive, `${STATE}/${node}/containerd.sock`])),
)
try {
  await installPackedChart(chart)
  await apply({
    apiVersion: 'waiter.internal/v1alpha1',
    kind: 'WaiterToken',
    metadata: { name: 'web', namespace: 'default' },
    spec: { image: IMAGES.shell, cmd: `exec node -e "${SERVER}"`, cpus: 0.01, mem: 128, authentication: 'disabled' },
  })
  await kubectl(['--namespace=default', 'wait', '--for=condition=Ready', '--timeout=120s', 'waitertoken/web'])
  const { hostname } = new URL((await findWaiter()).routersUrl)
  const signal = AbortSignal.timeout(180_000)
  const { status, text } = await request({ host: hostname, port: 80, headers: { host: 'web.default' }, signal })
  deepStrictEqual({ status, text }, { status: 200, text: 'awake' })
} catch (error) {
  console.error(await run('bash', ['test/cluster/diagnose.sh']))
  throw error
}
