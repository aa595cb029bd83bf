/** The basics that need Node: atomic replacement of files, and the real clock. */
export { FileReplacement, type ReplaceOptions, replaceFile } from './replace-file.ts'
export { clampDelayMs, epochClock, systemClock } from './system-clock.ts'
