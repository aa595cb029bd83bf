import { md5 } from '@waiter/base'
import t from 'tap'

t.test('the examples of RFC 1321', async t => {
  t.equal(md5(''), 'd41d8cd98f00b204e9800998ecf8427e')
  t.equal(md5('abc'), '900150983cd24fb0d6963f7d28e17f72')
  t.equal(md5('message digest'), 'f96b697d7cb7938d525a2f31aaf161d0')
})

t.test('text is hashed as UTF-8, with U+FFFD for a lone surrogate', async t => {
  t.equal(md5('é€😀'), '3b07a39fef0ac5d7ef21575e7315a482')
  t.equal(md5('\ude00a\ud83d'), md5('\ufffda\ufffd'))
})
