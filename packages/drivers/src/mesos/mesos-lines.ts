/**
 * The source files of Mesos that log to a task's stderr. They are listed, because a service may use the same logging
 * library (glog), and its lines must stay.
 */
const SOURCES = 'exec|executor|fetcher|logging|process|openssl|libevent|v0_v1executor'
/** The date has four digits, or eight since glog 0.6. Errors (`E`, `F`) do not match, because they explain failures. */
const PREFIX = String.raw`^[IW](?:\d{4}){1,2} [\d:.]+ +\d+ (?:${SOURCES})\.cpp:\d+\] `
/** When the executor stops a task, it draws the tree of its processes in brackets on further lines. */
const PROCESS_TREES = String.raw`.*process trees:\n\[ *\n(?:[-| \\].*\n|\n){0,1000} *\]`
const MESOS_LINE = new RegExp(String.raw`${PREFIX}(?:${PROCESS_TREES}|.*)\n?`, 'gm')

/** Removes the progress messages that the executor and the fetcher of Mesos write to a task's stderr. */
export function removeMesosLines(text: string): string {
  return text.replace(MESOS_LINE, '')
}
