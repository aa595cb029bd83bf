import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'

/** Extends the example with a fourth node that starts empty. */
const GROWTH = `
const storage = new MemoryStorage()
nodes.push({ storage, machine: new KeyValueMachine(), raw: new RawNode({ id: 4, random: createPrng(4) }, storage) })
nodes[0].raw.proposeConfChange({ changes: [{ kind: 'addVoter', id: 4 }], transition: 'auto', context: NO_DATA })
settle()
for (let tick = 0; tick < 3; tick++) {
  nodes[0].raw.tick()
  settle()
}
console.log('node 4 knows', nodes[3].raw.status().conf.voters.join(), nodes[3].machine.get('greeting').value)
`

t.test('the example of the README runs, and its group can grow', async t => {
  const readme = readFileSync(new URL('../README.md', import.meta.url), 'utf8')
  const example = /```ts\n([\s\S]*?)```/.exec(readme)?.[1] ?? ''
  const source = example.replace("'raft-ts'", `'${new URL('../src/index.ts', import.meta.url).href}'`)
  const folder = t.testdir({ 'example.ts': source + GROWTH })
  const output = execFileSync(process.execPath, [join(folder, 'example.ts')], { encoding: 'utf8' })
  t.equal(output.match(/value: 'hello', version: 1/g)?.length, 3, output)
  t.match(output, 'node 4 knows 1,2,3,4 hello')
})
