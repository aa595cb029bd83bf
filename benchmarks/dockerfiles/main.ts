// `npm run bench -- dockerfiles FOLDER`; README.md describes it.
import { readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { checkDockerfile, describeDockerfileProblem } from '@waiter/applications'

const ACCEPTED_SHARE_MIN = 0.95

const [folder] = process.argv.slice(2)
const paths = (folder === undefined ? [] : readdirSync(folder, { recursive: true, encoding: 'utf8' }))
  .filter(path => /(?:^|[/.])(?:Dockerfile|Containerfile)(?:\.(?!dockerignore$)[^/]*)?$/.test(path))
  .filter(path => statSync(join(folder!, path)).isFile())
  .sort()
if (paths.length === 0) {
  console.error('Name a folder with Dockerfiles: npm run bench -- dockerfiles FOLDER')
  process.exit(2)
}

let accepted = 0
let withoutImages = 0
for (const path of paths) {
  const checked = checkDockerfile(readFileSync(join(folder!, path), 'utf8'), {}, ['amd64'])
  if (!checked.ok) console.log(`${path}: ${describeDockerfileProblem(checked.error)}`)
  else accepted++
  if (checked.ok && checked.value.images.length === 0) withoutImages++
}
console.log(`${accepted} of ${paths.length} are accepted. ${withoutImages} of those need no base image.`)
if (accepted < ACCEPTED_SHARE_MIN * paths.length) process.exitCode = 1
