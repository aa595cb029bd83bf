/** The basics that need Node: atomic replacement of files, the reserve for a full disk, and the real clock. */

export { fillReserve, isDiskFull, openReserve, type ReserveShare, withReserve } from './disk-reserve.ts'
export { repeatOnBeat } from './repeat-on-beat.ts'
export { FileReplacement, type ReplaceOptions, replaceFile } from './replace-file.ts'
export { clampDelayMs, epochClock, readMachineMs, systemClock } from './system-clock.ts'
