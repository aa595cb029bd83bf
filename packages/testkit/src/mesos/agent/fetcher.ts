import { appendFileSync, mkdirSync, writeFileSync } from 'node:fs'
import { get, type IncomingMessage } from 'node:http'
import { basename, join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import type { FetchUri } from '../messages.ts'

const DOWNLOAD_MS_MAX = 30_000

/**
 * Downloads a task's URIs into its sandbox. Like the Mesos fetcher, it writes each whole URL to the task's stderr, and
 * sends the user and password of a URL as Basic authentication. It extracts nothing.
 *
 * @returns whether all downloads succeeded
 */
export async function fetchUris(uris: readonly FetchUri[], sandbox: string, signal: AbortSignal): Promise<boolean> {
  mkdirSync(sandbox, { recursive: true })
  const log = (level: 'I' | 'E', text: string): void =>
    appendFileSync(join(sandbox, 'stderr'), `${level}0101 00:00:00.000000  4710 fetcher.cpp:459] ${text}\n`)
  for (const { value, output_file: file = basename(value), extract = true } of uris) {
    log('I', `Fetching URI '${value}'`)
    try {
      if (extract) throw new Error('the test double does not extract archives')
      writeFileSync(join(sandbox, file), await download(value, signal))
    } catch (error) {
      if (!signal.aborted) log('E', `EXIT with status 1: Failed to fetch '${value}': ${(error as Error).message}`)
      return false
    }
  }
  return true
}

async function download(url: string, signal: AbortSignal): Promise<Buffer> {
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    const options = { agent: false, signal: AbortSignal.any([signal, AbortSignal.timeout(DOWNLOAD_MS_MAX)]) }
    get(url, options, resolve).on('error', reject)
  })
  const body = await buffer(response)
  if (response.statusCode === 200) return body
  throw new Error(`Error downloading resource, received HTTP/FTP return code ${response.statusCode}`)
}
