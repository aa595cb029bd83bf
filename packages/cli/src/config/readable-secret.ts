import { statSync } from 'node:fs'
import type { Io } from '../io.ts'

/** The permission bits that let the group or others read a file. */
const OTHERS_MAY_READ = 0o044

/** @param secret what the file has, such as `a key` */
export function warnIfOthersMayRead({ system, err }: Pick<Io, 'system' | 'err'>, file: string, secret: string): void {
  if (system.hasFileModes && (statSync(file).mode & OTHERS_MAY_READ) !== 0)
    err(`waiter: ${file} has ${secret} and others may read it; chmod 600 ${file}`)
}
