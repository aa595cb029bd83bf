// The host's worker that moves kept files loads this first. It counts the worker's changes to the files of a seed.
// Before the change that the seed's file `crash-at` names, the worker waits until that file is gone, and is then killed.
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'

const CHANGES = ['rename', 'link', 'symlink', 'mkdir', 'rmdir', 'rm', 'unlink', 'copyFile', 'writeFile']
const { closeSync, existsSync, fstatSync, openSync, readFileSync, writeSync } = fs

/** Returns the new size of the file. */
function append(path, text) {
  const file = openSync(path, 'a')
  writeSync(file, text)
  const { size } = fstatSync(file)
  closeSync(file)
  return size
}

function countChange(name, paths) {
  const seed = `${import.meta.dirname}/${/seed\d+/.exec(paths)}`
  if (!existsSync(`${seed}/crash-at`)) return
  if (append(`${seed}/changes`, '.') !== Number(readFileSync(`${seed}/crash-at`, 'utf8'))) return
  // The build has no names of functions, so lines and columns stand for the callers.
  const callers = new Error().stack.match(/\d+:\d+(?=\)?$)/gm).slice(2, 4)
  append(`${seed}/crashed`, `${name} at ${callers.join('<')}`)
  while (existsSync(`${seed}/crash-at`)) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 100)
  process.kill(process.pid, 'SIGKILL')
}

for (const name of CHANGES) {
  const change = fs[`${name}Sync`]
  fs[`${name}Sync`] = function counted(...given) {
    countChange(name, given.filter(one => typeof one === 'string').join())
    return change(...given)
  }
}
syncBuiltinESMExports()
