import { WaiterError } from '@waiter/base'
import t from 'tap'
import { lacksCommand, lacksProgram } from '../src/http/causes.ts'

const NOT_FOUND = 'The build exited with code 127. A program that it calls is not installed.'
const NO_COMMAND = { cause: 'invalid-token', reason: 'It cannot run: cmd must be a non-empty string.' }
const failed = (message: string, details = {}) => new WaiterError(message, { code: 'WTR_BUILD_FAILED', details })

t.test('a typed cause decides, whatever the message says', async t => {
  t.ok(lacksProgram(failed('Reworded.', { 'exit-code': 127 })))
  t.notOk(lacksProgram(failed(NOT_FOUND, { 'exit-code': 1 })))
  t.ok(lacksCommand({ ...NO_COMMAND, reason: 'Reworded.', 'missing-parameters': ['cmd', 'version'] }))
  t.notOk(lacksCommand({ ...NO_COMMAND, 'missing-parameters': [] }))
  t.notOk(lacksCommand({ ...NO_COMMAND, cause: 'maintenance', 'missing-parameters': ['cmd'] }))
})

t.test('the sentences of earlier releases are still understood', async t => {
  t.ok(lacksProgram(failed(NOT_FOUND)))
  t.notOk(lacksProgram(failed('The build exited with code 12.')))
  t.ok(lacksCommand(NO_COMMAND))
  t.notOk(lacksCommand({ ...NO_COMMAND, reason: 'It cannot run: version must be a non-empty string.' }))
})
