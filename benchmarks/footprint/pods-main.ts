/** `npm run bench -- pod-memory [--size NAME] [--no-build]`: the memory of the chart's idle pods after use. Method: README.md. */
import { parseArgs } from 'node:util'
import { NODES } from '../../test/cluster/layout.ts'
import { LATEST_RELEASE } from '../../test/support/released.ts'
import { moveIntoCluster } from '../load/own-cluster.ts'

const onNode = (name: string) => ({ nodeSelector: { 'kubernetes.io/hostname': name } })
/** Pods on one node share the pages of the Node binary, so chance must not decide where the two small ones run. */
const SIZES = new Map([
  ['default', {}],
  ['small', { control: { replicas: 1, ...onNode(NODES[0]) }, router: { minReplicas: 1, ...onNode(NODES[1]) } }],
])

const { values } = parseArgs({ options: { size: { type: 'string', multiple: true }, 'no-build': { type: 'boolean' } } })
const sizes = values.size ?? [...SIZES.keys()]
if (!sizes.every(size => SIZES.has(size))) throw new Error(`--size must be one of ${[...SIZES.keys()].join(', ')}`)

await moveIntoCluster([LATEST_RELEASE], !values['no-build'])
// Outside the test cluster, this module refuses to load.
const { measureAfterUse } = await import('./pods-after-use.ts')
for (const size of sizes) {
  const rows = await measureAfterUse([LATEST_RELEASE, 'dev'], SIZES.get(size)!)
  console.table(rows)
  const [released, own] = rows.slice(-2).map(({ pssMib }) => pssMib)
  console.log(`After use, the ${size} size takes ${own} MiB, and that of ${LATEST_RELEASE} takes ${released} MiB.`)
  if (own! > released!) process.exitCode = 1
}
