import { execFileSync } from 'node:child_process'
import t from 'tap'

const MODULE = new URL('../src/access-log/logged-exchange.ts', import.meta.url)
const COUNT = 50_000

t.test('a logged exchange that has ended leaves nothing in the old generation', async t => {
  const program = `import { getHeapSpaceStatistics } from 'node:v8'
    import { LoggedExchange } from '${MODULE}'
    const measure = () => getHeapSpaceStatistics().find(one => one.space_name === 'old_space').space_used_size
    gc()
    const before = measure()
    for (let count = 0; count < ${COUNT}; count++) globalThis.last = new LoggedExchange({}, {}, {})
    console.log(measure() - before)`
  const flags = ['--expose-gc', '--single-threaded', '--input-type=module']
  const grownBytes = Number(execFileSync(process.execPath, [...flags, '-e', program], { encoding: 'utf8' }))
  t.ok(grownBytes < 16 * COUNT, `the old generation has grown by ${grownBytes} bytes`)
})
