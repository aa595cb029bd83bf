import { fstatSync, readSync } from 'node:fs'
import { openFile } from './open-file.ts'

/** Reads the lines in the last `bytesMax` bytes of a file. The first and the last line may be cut. */
export function readLastLines(path: string, bytesMax: number): string[] {
  using file = openFile(path)
  const { size } = fstatSync(file.fd)
  const bytes = Buffer.alloc(Math.min(size, bytesMax))
  return bytes.toString('utf8', 0, readSync(file.fd, bytes, { position: size - bytes.length })).split('\n')
}
