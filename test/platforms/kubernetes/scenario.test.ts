import { testScenario } from '../scenario-tests.ts'
import { openKubernetesDouble } from './double.ts'

testScenario(openKubernetesDouble, { crashes: 5 })
