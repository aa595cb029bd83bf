/** The web page at `/`. `page` runs in browsers, `files` prepares it for them, and `feed` keeps it up to date. */
export { Feed } from './feed/feed.ts'
export { parseView } from './feed/parse-view.ts'
export { renderLogin, renderPage } from './files/documents.ts'
export { loadFiles, type PageFiles } from './files/load-files.ts'
export type { Members } from './messages.ts'
