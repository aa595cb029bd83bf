// Gives a kept HOME a path without a dot. It runs as the service's user, and can be repeated after a crash at any line.
import { mkdirSync, symlinkSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { flushPath } from '@waiter/base/node'
import { KEPT_HOME } from '@waiter/services/data'
import { HOME_FOLDER, hasHomeFolder, locateHolder, REPLACED_FOLDER } from './kept-layout.ts'
import { merge } from './trees.ts'

/** Moves the files out of `.kept`, and leaves a link for stored paths. Those of a restored older backup are merged. */
export function bringHome(dataDirectory: string): void {
  const [holder, home] = [locateHolder(dataDirectory, KEPT_HOME), join(dataDirectory, HOME_FOLDER)]
  if (!hasHomeFolder(dataDirectory)) {
    merge(holder, home, join(dataDirectory, REPLACED_FOLDER, KEPT_HOME))
    mkdirSync(dirname(holder), { recursive: true, mode: 0o700 })
    symlinkSync(join('..', HOME_FOLDER), holder)
  }
  mkdirSync(home, { recursive: true, mode: 0o700 })
  for (const directory of [dirname(holder), dataDirectory]) flushPath(directory)
}
