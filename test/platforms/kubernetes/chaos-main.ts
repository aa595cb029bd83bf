// `npm run chaos -- kubernetes`
import { runCrashPoints } from '../crash-points.ts'
import { openKubernetesDouble } from './double.ts'

await runCrashPoints(openKubernetesDouble)
