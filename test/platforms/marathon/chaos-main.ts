// `npm run chaos -- marathon`
import { runCrashPoints } from '../crash-points.ts'
import { openMarathonDouble } from './double.ts'

await runCrashPoints(openMarathonDouble, { instances: 5 })
