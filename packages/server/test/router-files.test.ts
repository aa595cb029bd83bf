import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { silentLogger } from '@waiter/base'
import t from 'tap'
import { removeRouterFiles } from '../src/launcher/router-files.ts'

t.test('only the files of former nodes are removed', async t => {
  const directory = t.testdir({ 'east-1.txt': '', 'east-2.txt': '', 'east-1.txt.new': '' })
  removeRouterFiles(directory, id => id !== 'east-1', silentLogger)
  t.strictSame(readdirSync(directory).sort(), ['east-1.txt', 'east-1.txt.new'])
  t.doesNotThrow(() => removeRouterFiles(join(directory, 'missing'), () => true, silentLogger))
})
