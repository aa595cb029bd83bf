/** Compiles the `waiter` command and the server to `dist`. */
import { globSync } from 'node:fs'
import { join } from 'node:path'
import { compile } from './compile.ts'
import { COMMAND, ROOT, readWorkspaces } from './workspaces.ts'

// Nobody imports the programs of processes, threads and browsers, so they are found by name.
const programs = globSync('packages/{cli,dashboard,server}/src/**/{main,*-main}.ts', { cwd: ROOT }).map(file =>
  join(ROOT, file),
)
compile(readWorkspaces(COMMAND), programs, join(ROOT, 'dist'))
