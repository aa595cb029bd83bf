/** The basics that need Node: atomic replacement of files, the reserve for a full disk, processes, and the real clock. */

export { DEFAULT_DATA_DIR, findDefaultDataDirectory, HIDDEN_DATA_DIR } from './default-data-directory.ts'
export { fillReserve, isDiskFull, openReserve, type ReserveShare, withReserve } from './disk-reserve.ts'
export { hurryYoungCollections, onEachFullCollection } from './garbage-collections.ts'
export { type LoopTimes, openLoopTimes } from './loop-times.ts'
export { flushPath, openFile } from './open-file.ts'
export { hasProcessEnded, markOwnProcess } from './process-mark.ts'
export { readLastLines } from './read-last-lines.ts'
export { repeatOnBeat } from './repeat-on-beat.ts'
export { FileReplacement, type ReplaceOptions, replaceFile } from './replace-file.ts'
export { clampDelayMs, epochClock, readMachineMs, systemClock } from './system-clock.ts'
