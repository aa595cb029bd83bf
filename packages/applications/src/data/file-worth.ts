// Tells by its name whether a file that an application has written is data, or can be made again.
import { isLog, type WrittenPlace } from '@waiter/services/data'
import { hasDataName, isCode, isInstalledCode, isProgram } from './written-files.ts'

const CACHE = /(?<![a-z])cache[ds]?(?![a-z])|^storage\/framework\//i
const BUILD_OUTPUT = /(?:^|\/)(?:dist|build|generated|compiled)\/|\.(?:map|webmanifest|mo)$|manifest\.json$/
/** Tools rewrite these files when a server starts. */
const TOOL_FILE =
  /(?:^|\/)(?:[\w.]+[-.]lock(?:\.\w+)?|[jt]sconfig\.json|(?:swagger|openapi)[\w-]*\.\w+|schema\.g(?:raph)?ql)$/

/** Only such files may stop a deployment. */
export function isClearlyData({ files }: Pick<WrittenPlace, 'files'>): boolean {
  return files.some(file => isData(file) && !CACHE.test(file) && !isLog(file))
}

function isData(file: string): boolean {
  return hasDataName(file) && !(isCode(file) && BUILD_OUTPUT.test(file))
}

/** Returns true for a file in the output of a compiler. Keeping it would keep the old code. */
export function isCompiled(file: string): boolean {
  return /^(?:dist|build)\//.test(file) && isDerived(file)
}

/** Logs and caches must not tie a service to a host, and generated files must not outlive their release. */
export function isDerived(file: string): boolean {
  // A directory of data may begin with a cache, and records from before 0.6.0 name only its first files.
  const [outside = ''] = file.split(/(?<=^(?:data|storage)\/)/)
  return (
    CACHE.test(outside) ||
    isLog(outside) ||
    (!isData(file) && !isInstalledCode(file) && (isProgram(file) || BUILD_OUTPUT.test(file) || TOOL_FILE.test(file)))
  )
}
