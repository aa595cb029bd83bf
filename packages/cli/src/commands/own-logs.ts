import { readdirSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { findDefaultDataDirectory, readLastLines } from '@waiter/base/node'
import { cliError, EXIT } from '../errors.ts'
import type { Io } from '../io.ts'
import { LOG_LEVELS, type LogLevel, type LogRecord, readLogLine, renderLogRecord } from '../logs/log-line.ts'

export interface OwnLogsOptions {
  readonly dataDir?: string
  readonly lines: number
  readonly level: LogLevel
}

/** Limits how much of a file's end is searched for its last lines. */
const TAIL_BYTES_MAX = 4 * 1024 * 1024

/** `waiter cluster logs`: prints the logs of this machine's Waiter processes in readable form, ordered by time. */
export async function showOwnLogs(io: Io, files: readonly string[], options: OwnLogsOptions): Promise<number> {
  if (files.includes('-')) {
    if (files.length > 1) throw cliError('usage', 'standard input (-) is read alone')
    return await showAsTheyCome(io, options)
  }
  const paths = files.length > 0 ? files.map(file => resolve(io.workingDirectory, file)) : findLogs(io, options.dataDir)
  const records = paths.flatMap(path => readTail(path).flatMap(line => readLogLine(line) ?? []))
  const wanted = records.filter(record => isWanted(record, options)).sort((a, b) => a.timeMs - b.timeMs)
  const shown = options.lines === 0 ? [] : wanted.slice(-options.lines)
  for (const record of shown) io.out(renderLogRecord(record, io))
  return EXIT.ok
}

/** Prints log lines as they arrive. Lines in another format are printed too, because they may explain a failure. */
async function showAsTheyCome(io: Io, options: OwnLogsOptions): Promise<number> {
  for await (const line of io.stdinLines()) {
    const record = readLogLine(line)
    if (record === undefined) io.out(line)
    else if (isWanted(record, options)) io.out(renderLogRecord(record, io))
  }
  return EXIT.ok
}

function isWanted({ level }: LogRecord, options: OwnLogsOptions): boolean {
  return level >= LOG_LEVELS[options.level]
}

/**
 * Lists Waiter's own log files in the data directory. Request logs are left out, because they have a different format.
 */
function findLogs(io: Io, dataDirectory: string = findDefaultDataDirectory(io.workingDirectory)): readonly string[] {
  const directory = resolve(io.workingDirectory, dataDirectory, 'logs')
  let names: string[]
  try {
    names = readdirSync(directory)
  } catch (error) {
    throw cliError('notFound', `no logs in ${directory}: ${(error as Error).message}. Name the --data-dir of a Waiter`)
  }
  return names
    .filter(name => /\.log(?:\.1)?$/.test(name) && !/-requests\.log/.test(name))
    .map(name => join(directory, name))
}

function readTail(path: string): readonly string[] {
  try {
    return readLastLines(path, TAIL_BYTES_MAX)
  } catch (error) {
    throw cliError('document', `cannot read ${path}: ${(error as Error).message}`, error)
  }
}
