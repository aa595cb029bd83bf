import { spawnSync } from 'node:child_process'
import { startWaiter } from '@waiter/testkit'
import t from 'tap'

const STARTER = 65_532
const STRANGER = 65_533

t.test(
  'without logins, only root and the account that started Waiter with sudo manage it',
  { skip: process.getuid?.() !== 0 && 'it needs root' },
  async t => {
    const environment = { WAITER_AUTHENTICATOR_CONFIG__ONE_USER__ALLOW_OTHER_ACCOUNTS: 'false', SUDO_UID: `${STARTER}` }
    await using waiter = await startWaiter({ environment })
    const ask = (uid: number, path: string, ...options: string[]): string => {
      const args = ['-s', '-m', '60', '-w', ' %{http_code}', ...options, waiter.url + path]
      return spawnSync('/usr/bin/curl', args, { uid, gid: uid, encoding: 'utf8' }).stdout
    }
    for (const protocol of ['--http1.1', '--http2-prior-knowledge']) {
      for (const uid of [0, STARTER]) t.match(ask(uid, '/settings', protocol), / 200$/)
      t.match(ask(STRANGER, '/settings', protocol), /uid 65533.*allow-other-accounts: true.* 403$/s)
    }
    t.match(ask(STRANGER, '/', '-H', 'x-waiter-cmd: id'), /uid 65533.* 403$/s)
    t.match(ask(STRANGER, '/metrics'), / 200$/)
    t.match(ask(0, '/settings', '--http1.0', '-H', 'Connection: close'), /allow-remote-access: true.* 403$/s)
  },
)
