import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { TOKEN_KEYS, WAITER_RELEASES } from '@waiter/services'
import t from 'tap'
import { RELEASES, unpackPrograms } from '../support/released.ts'

for (const release of RELEASES)
  t.test(`the table says that ${release} has the token keys that its programs accept`, async t => {
    const source = join(unpackPrograms(release).path, 'packages/services/src')
    const file = ['tokens/token-record.ts', 'token-record.ts'].map(name => join(source, name)).find(existsSync)
    const { editableKeys } = await import(String(file))
    const known: readonly string[] = WAITER_RELEASES.slice(0, WAITER_RELEASES.indexOf(release) + 1)
    t.strictSame(
      TOKEN_KEYS.filter(({ since }) => known.includes(since)).map(({ name }) => name),
      editableKeys().toSorted(),
    )
  })
