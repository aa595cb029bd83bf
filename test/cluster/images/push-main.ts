// Runs inside the cluster. It pushes Waiter's image, and prints its name.
import { ensureBuilt } from '../../../scripts/lib/programs.mjs'
import { pushWaiterImage, refreshWaiterImage } from './waiter-image.ts'

const refreshes = process.argv[2] === 'refresh'
if (refreshes && !ensureBuilt()) throw new Error('The sources cannot be built.')
console.log(await (refreshes ? refreshWaiterImage() : pushWaiterImage()))
