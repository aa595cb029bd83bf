import { spawnSync } from 'node:child_process'
import t from 'tap'

t.test('the built command passes the check for other systems', async t => {
  const args = ['test/portable/check-client.mjs', '.']
  const { status, stdout, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' })
  t.equal(status, 0, 'the exit code', { stdout, stderr })
  t.match(stdout, /pass 5\n/)
})
