// Runs inside the namespaces. It starts the cluster, prints one line when it is ready, and ends when its stdin closes.
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { eventually } from '@waiter/testkit'
import { findProgram, run } from '../../support/namespaces/commands.ts'
import { pushTestImages } from '../images/test-images.ts'
import { assertInsideCluster, KUBECONFIG, LOGS, NODES, STACKS, STATE, type Stack } from '../layout.ts'
import { startControlPlane } from './control-plane.ts'
import { describeLogs } from './daemons.ts'
import { createNetwork } from './network.ts'
import { startNodes } from './nodes.ts'
import { createVolumes } from './volumes.ts'

assertInsideCluster()
process.stdin.once('end', () => process.exit(0)).resume()
Object.assign(process.env, { KUBECONFIG, KUBECACHEDIR: `${STATE}/cache` })
const stack = process.argv[2] as Stack

try {
  for (const folder of [LOGS, `${STATE}/bin`]) mkdirSync(folder)
  writeFileSync(`${STATE}/stack`, stack)
  for (const name of ['kubectl', 'helm']) symlinkSync(findProgram(name) ?? name, `${STATE}/bin/${name}`)
  await createNetwork(STACKS[stack])
  await startControlPlane(STACKS[stack])
  startNodes(STACKS[stack])
  const input = JSON.stringify({ apiVersion: 'v1', kind: 'List', items: createVolumes() })
  await Promise.all([pushTestImages(), run('kubectl', ['create', '--validate=false', '--filename=-'], { input })])
  await eventually(areNodesReady, 'the nodes to be ready', { everyMs: 500, timeoutMs: 120_000 })
  console.log('ready')
} catch (error) {
  console.error(describeLogs(), '\nThe cluster did not start.', error)
  process.exit(1)
}

/** The controllers remove the last taint of a node when it is ready. */
async function areNodesReady(): Promise<true | undefined> {
  const nodes: { spec: { taints?: unknown } }[] = JSON.parse(await run('kubectl', ['get', 'nodes', '-ojson'])).items
  return nodes.filter(node => node.spec.taints === undefined).length === NODES.length || undefined
}
