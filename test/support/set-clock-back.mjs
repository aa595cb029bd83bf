/** With `--import=set-clock-back.mjs?ms=N`, the wall clock of a process is behind by that many milliseconds. */
const behindMs = Number(new URL(import.meta.url).searchParams.get('ms'))
const { now } = Date

Date.now = () => now() - behindMs
Object.defineProperty(performance, 'timeOrigin', { value: performance.timeOrigin - behindMs })
