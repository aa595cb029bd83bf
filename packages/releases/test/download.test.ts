import { createHash } from 'node:crypto'
import t from 'tap'
import { isSignatureOf, readSignature, signArchive } from '../src/download.ts'
import { toReleaseId } from '../src/release-id.ts'

const hashOf = (text: string) => createHash('sha256').update(text)

t.test('a signature depends on the archive alone, so a restore gives the same one', async t => {
  const hash = hashOf('archive')
  const signature = signArchive(hash)
  t.equal(signature, hashOf('archivewaiter release download v1').digest('hex'))
  t.equal(toReleaseId(hash), toReleaseId(hashOf('archive')), 'signing leaves the id as it is')
  const record = { bytes: 1, entries: 1, unpackedBytes: 1, owners: [], renewedMs: 0 }
  t.ok(isSignatureOf({ ...record, signature }, signature))
  for (const other of [undefined, record, { ...record, signature: signArchive(hashOf('other')) }])
    t.notOk(isSignatureOf(other, signature))
})

t.test('only a whole signature under the right user name is read from a header', async t => {
  const signature = 'ab'.repeat(32)
  const basic = (text: string): string => `Basic ${btoa(text)}`
  t.equal(readSignature(basic(`release:${signature}`)), signature)
  const wrong = [undefined, 'Basic', `Bearer ${signature}`, basic('release:'), basic(`ann:${signature}`)]
  for (const header of [...wrong, basic(`release:${signature}a`)]) t.equal(readSignature(header), undefined)
})
