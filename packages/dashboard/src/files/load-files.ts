import { once } from 'node:events'
import { Worker } from 'node:worker_threads'

export interface PageFile {
  readonly type: string
  readonly text: string
  readonly gzipped: Uint8Array<ArrayBuffer>
}

/** The scripts and styles of the page. All paths are relative. */
export interface PageFiles {
  /** A hash of all files. It is part of their addresses, so browsers can keep them. */
  readonly version: string
  readonly byPath: ReadonlyMap<string, PageFile>
  /** The path of each library, by the name that imports use. */
  readonly libraries: Readonly<Record<string, string>>
  readonly entry: string
  /** All that the entry imports statically. Browsers fetch these at once instead of level by level. */
  readonly preloads: readonly string[]
}

/** A thread prepares the files, so requests do not wait for it, and the type stripper's memory is freed afterwards. */
export async function loadFiles(): Promise<PageFiles> {
  const execArgv = ['--disable-warning=ExperimentalWarning']
  const [files] = await once(new Worker(new URL('./prepare-main.ts', import.meta.url), { execArgv }), 'message')
  return files
}
