// `npm run chaos -- mesos`
import { runCrashPoints } from '../crash-points.ts'
import { openMesosDouble } from './double.ts'

// Each further instance would add three acknowledgements and a kill, and no new kind of crash point.
await runCrashPoints(openMesosDouble, { instances: 5 })
