// `npm run chaos -- composite`
import { runCrashPoints } from '../crash-points.ts'
import { openCompositeDouble } from './double.ts'

await runCrashPoints(openCompositeDouble, { instances: 5 })
