// Runs inside the cluster. It pushes Waiter's image, and prints its name.
import { pushWaiterImage, refreshWaiterImage } from './waiter-image.ts'

console.log(await (process.argv[2] === 'refresh' ? refreshWaiterImage() : pushWaiterImage()))
