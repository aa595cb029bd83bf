import t from 'tap'
import { createCookieTest } from '../src/index.ts'

const isOurs = createCookieTest(['x-login=', 'x-split-'])

t.test('cookie names are matched as browsers parse them', async t => {
  for (const text of [
    'x-login=q',
    '  x-login=q',
    '\tx-login \t= q',
    '=x-login=q',
    ' = x-login=q; Path=/',
    'x-split-',
    ' x-split-12=a',
  ])
    t.ok(isOurs(text), text)
  for (const text of ['', 'x-login', 'x-login-two=q', 'a=x-login=q', 'X-Login=q', 'x-spli=q', ' ', '='])
    t.notOk(isOurs(text), text)
  t.ok(isOurs('set-cookie: x-login=q', 12), 'from a place on')
})
