// Runs inside the cluster. It pushes the image that was built last, and installs the chart.
import { pushNodeImage } from './images/language-images.ts'
import { pushWaiterImage } from './images/waiter-image.ts'
import { installWaiter } from './installation.ts'

await pushWaiterImage()
await pushNodeImage()
await installWaiter()
