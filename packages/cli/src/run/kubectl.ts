import { spawn } from 'node:child_process'
import { cliError } from '../errors.ts'
import type { Io } from '../io.ts'

/** A credential plugin may wait for a login in the browser. */
const CALL_MS_MAX = 5 * 60_000
const OUTPUT_CHARS_MAX = 4_096

/** `output` has the end of stdout and stderr. */
export type Kubectl = (...args: readonly string[]) => Promise<{ readonly isOk: boolean; readonly output: string }>

/** Runs the user's own `kubectl`, so every kind of credential works. A plugin can prompt at the terminal. */
export function openKubectl(io: Io, namespace: string, context: string | undefined): Kubectl {
  const scope = [`--namespace=${namespace}`, ...(context === undefined ? [] : [`--context=${context}`])]
  let said = ''
  return (...args) =>
    new Promise((resolve, reject) => {
      const child = spawn('kubectl', [...scope, ...args], {
        env: io.environment,
        stdio: [io.isInteractive ? 'inherit' : 'ignore', 'pipe', 'pipe'],
        signal: AbortSignal.timeout(CALL_MS_MAX),
      })
      let output = ''
      for (const stream of [child.stdout, child.stderr])
        stream.setEncoding('utf8').on('data', text => {
          output = (output + text).slice(-OUTPUT_CHARS_MAX)
        })
      child.stderr.on('data', (text: string) => {
        if (text !== said) io.err(text.trimEnd())
        said = text
      })
      child.once('error', error => {
        const message = `a command for a WaiterToken object needs a working kubectl on the PATH: ${error.message}`
        reject(cliError('refused', message, error))
      })
      child.once('close', code => resolve({ isOk: code === 0, output }))
    })
}
