import { testScenario } from '../scenario-tests.ts'
import { openMesosDouble } from './double.ts'

testScenario(openMesosDouble, { crashes: 5 })
