import { UPLOAD_LIMITS } from './limits.ts'
import { padContent, TAR_END, writeHeader } from './pack-files.ts'
import { type Bytes, readParts } from './read-archive.ts'

/** The path of the Dockerfile in a build context. */
export const CONTEXT_DOCKERFILE = '.waiter-dockerfile'
/** The files that an engine would obey. The uploaded ones are left out, because the client has applied them. */
const CONTROL_FILES = [
  CONTEXT_DOCKERFILE,
  `${CONTEXT_DOCKERFILE}.dockerignore`,
  `${CONTEXT_DOCKERFILE}.containerignore`,
  '.dockerignore',
  '.containerignore',
]

/** Lists the paths of an uploaded archive that a Dockerfile can copy. */
export async function listContextPaths(archive: Bytes): Promise<readonly string[]> {
  const paths: string[] = []
  for await (const part of readParts(archive, UPLOAD_LIMITS))
    if (!Buffer.isBuffer(part) && isInContext(part.path)) paths.push(part.path)
  return paths
}

function isInContext(path: string): boolean {
  return path !== '' && !CONTROL_FILES.includes(path.split('/', 1)[0]!)
}

/**
 * Converts an uploaded archive to the tar archive from which a container engine builds. All headers are written anew,
 * so the engine sees only what Waiter has checked.
 */
export async function* writeBuildContext(archive: Bytes, dockerfile: string): AsyncGenerator<Uint8Array> {
  const added = { [CONTEXT_DOCKERFILE]: dockerfile, '.dockerignore': CONTROL_FILES.join('\n') }
  for (const [path, text] of Object.entries(added)) {
    const content = Buffer.from(text)
    yield* writeHeader({ path, kind: 'file', bytes: content.length, isExecutable: false, target: '' })
    yield Buffer.concat([content, padContent(content.length)])
  }
  let isKept = false
  let padding = padContent(0)
  for await (const part of readParts(archive, UPLOAD_LIMITS)) {
    if (Buffer.isBuffer(part)) {
      if (isKept) yield part
      continue
    }
    isKept = isInContext(part.path)
    if (!isKept) continue
    yield Buffer.concat([padding, ...writeHeader(part)])
    padding = padContent(part.bytes)
  }
  yield Buffer.concat([padding, TAR_END])
}
