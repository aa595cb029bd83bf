import { randomBytes } from 'node:crypto'
import type { Session } from '../messages.ts'
import type { PageFiles } from './load-files.ts'

const LOGIN_STYLE = `body{font:1rem/1.5 system-ui,sans-serif;text-align:center;margin:20vh 1rem 0}
a{display:inline-block;padding:.5rem 1.5rem;border-radius:6px;background:#2461b0;color:#fff;text-decoration:none}`

/** Renders the HTML page for a logged-in user. All data about services arrives later through the event stream. */
export function renderPage(files: PageFiles, session: Session): Response {
  const url = (path: string): string => `/dashboard/files/${files.version}/${path}`
  const imports = Object.fromEntries(Object.entries(files.libraries).map(([name, path]) => [name, url(path)]))
  const styles = [...files.byPath.keys()].filter(path => path.endsWith('.css'))
  return renderDocument(
    nonce => [
      `<script ${nonce} type="importmap">${JSON.stringify({ imports })}</script>`,
      `<script id="session" type="application/json">${JSON.stringify(session).replaceAll('<', '\\u003c')}</script>`,
      ...styles.map(path => `<link ${nonce} rel="stylesheet" href="${url(path)}">`),
      `<script ${nonce} type="module" src="${url(files.entry)}"></script>`,
      ...files.preloads.map(path => `<link ${nonce} rel="modulepreload" href="${url(path)}">`),
    ],
    '<p class="empty late">Welcome to Waiter. This page needs JavaScript. The same data is at <a href="/overview">/overview</a>.</p>',
  )
}

/**
 * Renders the HTML page for a visitor who is not logged in. After login, the browser returns to the view in `query`.
 */
export function renderLogin(query: URLSearchParams): Response {
  const target = `/dashboard/login?${query}`.replaceAll('&', '&amp;')
  return renderDocument(
    nonce => [`<style ${nonce}>${LOGIN_STYLE}</style>`],
    `<main><h1>Welcome to Waiter</h1><p>Log in to see your services.</p><a href="${target}">Log in</a></main>`,
  )
}

function renderDocument(head: (nonce: string) => readonly string[], body: string): Response {
  const nonce = randomBytes(16).toString('base64')
  const policy = [
    "default-src 'none'",
    // Allow scripts by nonce instead of by 'self'. Proxied services can respond on the dashboard's origin, so 'self'
    // would allow their scripts too.
    `script-src 'nonce-${nonce}'`,
    `style-src 'nonce-${nonce}'`,
    "connect-src 'self'",
    "img-src 'self'",
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
    // With Trusted Types, the browser refuses to turn any string into markup.
    "require-trusted-types-for 'script'",
    "trusted-types 'none'",
  ]
  const html = `<!DOCTYPE html>
<html lang="en"><head><meta charset="utf-8"><title>Waiter</title>
<meta name="viewport" content="width=device-width, initial-scale=1"><meta name="color-scheme" content="light dark">
<link rel="icon" href="/favicon.ico">
${head(`nonce="${nonce}"`).join('\n')}
</head><body>${body}</body></html>`
  const headers = {
    // Omit the charset, because some clients compare the whole header value. The document declares its own encoding.
    'content-type': 'text/html',
    'cache-control': 'no-store',
    'content-security-policy': policy.join('; '),
    'cross-origin-opener-policy': 'same-origin',
    'referrer-policy': 'same-origin',
    'x-content-type-options': 'nosniff',
  }
  return new Response(html, { headers })
}
