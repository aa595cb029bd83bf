/**
 * The source files of the Mesos executor that log to a task's stderr. They are listed, because a service may use the same logging
 * library (glog), and its lines must stay.
 */
const SOURCES = 'exec|executor|logging|process|openssl|libevent|v0_v1executor'
/** The date has four digits, or eight since glog 0.6. Errors (`E`, `F`) do not match, because they explain failures. */
const PREFIX = String.raw`^[IW](?:\d{4}){1,2} [\d:.]+ +\d+ `
/** When the executor stops a task, it draws the tree of its processes in brackets on further lines. */
const PROCESS_TREES = String.raw`.*process trees:\n\[ *\n(?:[-| \\].*\n|\n){0,1000} *\]`
const EXECUTOR_LINE = new RegExp(String.raw`${PREFIX}(?:${SOURCES})\.cpp:\d+\] (?:${PROCESS_TREES}|.*)\n?`, 'gm')
const FETCHER_LINE = new RegExp(String.raw`${PREFIX}fetcher\.cpp:\d+\] .*\n?`, 'gm')

/** Removes the executor's progress messages from a task's stderr. The fetcher's stay, because they trace a download. */
export function removeExecutorLines(text: string): string {
  return text.replace(EXECUTOR_LINE, '')
}

/** Removes the fetcher's progress messages too, for the short excerpt in an error. */
export function removeMesosLines(text: string): string {
  return removeExecutorLines(text).replace(FETCHER_LINE, '')
}
