import { err, ok, type Result } from '@waiter/base'

/**
 * Parses a cluster URL, with `http://` as the default scheme. The caller prefixes an error with the setting's name. The
 * error never quotes the URL, which may hold a password.
 *
 * @example parseClusterUrl('waiter.example.com:9091/') // { ok: true, value: 'http://waiter.example.com:9091' }
 */
export function parseClusterUrl(text: string): Result<string, string> {
  const full = /^[a-z][a-z0-9+.-]*:\/\//i.test(text) ? text : `http://${text}`
  if (!URL.canParse(full)) return err('is not a URL, such as http://127.0.0.1:9091')
  const url = new URL(full)
  if (url.protocol !== 'http:' && url.protocol !== 'https:') return err('must begin with http:// or https://')
  if (url.username !== '' || url.password !== '')
    return err('must not hold a user or password: they belong to http.auth in .waiter.json')
  if (url.search !== '' || url.hash !== '') return err('must end with the path: no ? and no #')
  return ok(url.href.replace(/\/+$/, ''))
}
