import { execSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join, matchesGlob } from 'node:path'
import { borrowModules, copyCheckout } from './checkout-copy.ts'

/** Returns the instructions of the Dockerfile in their order. Continued lines are joined. */
export function readDockerfile(): readonly { readonly name: string; readonly text: string }[] {
  const text = readFileSync('deploy/docker/Dockerfile', 'utf8').replaceAll(/\\\n\s*/g, '')
  return text.split('\n').flatMap(line => {
    const [, name, rest] = /^([A-Z]+) (.*)$/.exec(line) ?? []
    return name === undefined || rest === undefined ? [] : [{ name, text: rest }]
  })
}

/** Runs the build stage of the Dockerfile below `root`. Returns the folder that the image copies to `/opt/waiter`. */
export function runBuildStage(root: string): string {
  const instructions = readDockerfile()
  const first = (name: string): string => instructions.find(one => one.name === name)?.text ?? ''
  const source = join(root, first('WORKDIR'))
  copyCheckout(source, readIgnoreFile())
  borrowModules(source)
  execSync(first('RUN'), { cwd: source, stdio: 'pipe' })
  const [, result = ''] = instructions.find(({ text }) => text.startsWith('--from='))?.text.split(' ') ?? []
  return join(root, result)
}

/** In `.dockerignore`, the last pattern that matches a path or a folder above it decides. */
function readIgnoreFile(): (path: string) => boolean {
  const lines = readFileSync('.dockerignore', 'utf8').split('\n')
  const patterns = lines.filter(line => line !== '' && !line.startsWith('#'))
  return path => {
    const steps = path.split('/')
    const folders = steps.map((_, index) => steps.slice(0, index + 1).join('/'))
    const last = patterns.findLast(pattern => folders.some(one => matchesGlob(one, pattern.replace(/^!/, ''))))
    return last !== undefined && !last.startsWith('!')
  }
}
