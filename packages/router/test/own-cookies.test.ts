import t from 'tap'
import { withoutOwnCookies } from '../../auth/src/http/own-cookies.ts'

t.test('services see no cookie of a login at Waiter', async t => {
  const rows: [cookie: string, seen: string | null][] = [
    ['a=1; b=2', 'a=1; b=2'],
    ['a=1; x-waiter-auth=q; b=2', 'a=1; b=2'],
    ['x-waiter-auth=q', null],
    ['a=1; x-waiter-starting=q', 'a=1'],
    ['x-waiter-consent=q; x-auth-expires-at=5', null],
    ['x-waiter-auth =q;\tx-waiter-consent\t=q; a=1', 'a=1'],
    ['=x-waiter-auth=q; a=1', 'a=1'],
    ['x-waiter-oidc-challenge-12=q; x-waiter-split-0a=b; a=1', 'x-waiter-split-0a=b; a=1'],
    ['x-waiter-author=me; a=x-waiter-auth', 'x-waiter-author=me; a=x-waiter-auth'],
  ]
  for (const [cookie, seen] of rows) t.equal(withoutOwnCookies(cookie), seen, cookie)
})
