// Nothing shows whether a server needs the package in a directory such as `client`, so the command only names it.
import { posix } from 'node:path'
import { APP_FILE } from '../../documents/app-file.ts'
import { chooseNodeBuild, scriptOf } from '../node-project.ts'
import type { Plan, Project } from '../plan.ts'
import type { Source } from './provider.ts'
import { mapAt, parseMember } from './toml.ts'

const FRONT_END = /^(?:app|client|front-?end|ui|web|webapp)\/package\.json$/

/** Returns a note with the line that builds a server's front end, if the detected `build` leaves one out. */
export function noteUnbuiltFrontEnd({ file }: Project, source: Source, { build, start }: Plan): readonly string[] {
  if (file.build !== undefined || !('cmd' in start)) return []
  const { manifest = {}, paths, has, read } = source
  const path = paths.find(one => FRONT_END.test(one) && scriptOf(parseMember(read(one)), 'build') !== undefined)
  if (path === undefined || manifest['workspaces'] !== undefined || has('pnpm-workspace.yaml')) return []
  const directory = posix.dirname(path)
  // The build and the installation may enter the directory by themselves.
  const { build: own, postinstall = '' } = mapAt(manifest, 'scripts')
  if (own !== undefined || String(postinstall).includes(directory)) return []
  const folder = {
    has: (name: string) => has(`${directory}/${name}`),
    read: (name: string) => read(`${directory}/${name}`),
  }
  const line = `(cd ${directory} && ${chooseNodeBuild(parseMember(read(path)), folder)})${build ? ` || exit; ${build}` : ''}`
  return [
    `The build script of ${path} does not run. If the server needs what it makes, write in ${APP_FILE}:\n  build: ${line}`,
  ]
}
