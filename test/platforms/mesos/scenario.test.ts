import { testScenario } from '../scenario-tests.ts'
import { openMesosDouble } from './double.ts'

// Each crash costs a start of Waiter. The driver's crashes.test.ts tries every crash point without one.
testScenario(openMesosDouble, { crashes: 2 })
