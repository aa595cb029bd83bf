import { once } from 'node:events'
import { buildReleasedImage, buildWaiterImage } from '../../test/cluster/images/waiter-image.ts'
import { isInsideCluster } from '../../test/cluster/layout.ts'
import { enterCluster, startCluster } from '../../test/cluster/namespaces/cluster-process.ts'
import { findObstacle } from '../../test/cluster/requirements.ts'
import type { Release } from '../../test/support/released.ts'

/**
 * Returns only inside a test cluster. Outside, it builds the images, starts a cluster, runs this program again in
 * there, and exits with the code of that run.
 *
 * @param builds if false, this checkout has the image of the last build
 */
export async function moveIntoCluster(releases: readonly Release[], builds: boolean): Promise<void> {
  if (isInsideCluster()) return
  const obstacle = findObstacle()
  if (obstacle !== undefined) throw new Error(`The cluster cannot start: ${obstacle}; see test/cluster/README.md.`)
  console.error('Preparing the images and the cluster.')
  if (builds) await buildWaiterImage()
  for (const release of releases) await buildReleasedImage(release)
  const name = `bench-${process.pid}`
  const cluster = await startCluster(name, 'ipv4')
  const [code] = await once(enterCluster(name, process.argv), 'exit')
  await cluster[Symbol.asyncDispose]()
  process.exit(code ?? 1)
}
