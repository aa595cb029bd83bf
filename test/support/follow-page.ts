// Runs the commands of a page in one shell, and compares the output with the page.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { within } from '@waiter/testkit'
import type { Test } from 'tap'
import { type Example, missingLines } from './console-examples.ts'

const COMMAND_MS_MAX = 90_000
/** The shell prints this and the exit code after each command. */
const END_MARK = '@@exit '

export interface PageShell {
  /** Runs one command with stderr merged into stdout, and keeps its exit code in `$?` for the next one. */
  run(command: string): Promise<{ code: number; printed: string }>
  follow(test: Test, examples: readonly Example[]): Promise<void>
  close(): Promise<void>
}

/**
 * @param port takes the place of the pages' 9091
 * @param mask replaces the parts of a line that differ between runs
 */
export function openPageShell(home: string, port: number, mask: (line: string) => string): PageShell {
  const shell = spawn('bash', {
    env: { ...process.env, HOME: home, WAITER_URL: undefined, npm_config_update_notifier: 'false' },
    stdio: ['pipe', 'pipe', 'inherit'],
  })
  const printedLines = createInterface({ input: shell.stdout })[Symbol.asyncIterator]()
  const run: PageShell['run'] = async command => {
    const local = command.replaceAll(':9091', `:${port}`)
    shell.stdin.write(`{ ${local}\n} </dev/null 2>&1; code=$?; printf '\\n${END_MARK}%s\\n' $code; (exit $code)\n`)
    let printed = ''
    for (let line = await printedLines.next(); line.done !== true; line = await printedLines.next()) {
      if (line.value.startsWith(END_MARK)) return { code: Number(line.value.slice(END_MARK.length)), printed }
      printed += `${line.value.replaceAll(`:${port}`, ':9091')}\n`
    }
    throw new Error(`the shell ended during ${command}:\n${printed}`)
  }
  return {
    run,
    follow: async (test, examples) => {
      test.ok(examples.length > 0, 'the page has commands')
      for (const [index, { command, output }] of examples.entries()) {
        const { code, printed } = await within(run(command), command, { timeoutMs: COMMAND_MS_MAX })
        const title = `${command.split('\n', 1)[0]} prints:\n${printed}`
        // A page shows an intended failure with `echo $?`.
        if (code !== 0 && examples[index + 1]?.command !== 'echo $?') throw new Error(`exit code ${code}: ${title}`)
        // A list with one line for each instance varies in length. Two lines show that the service has scaled.
        const required = output.filter((line, at) => at < 2 || mask(line) !== mask(output[at - 2] as string))
        test.strictSame(missingLines(required, printed, mask), [], title)
      }
    },
    close: async () => {
      const closed = once(shell, 'exit')
      shell.kill()
      await closed
    },
  }
}

/** Masks the hashes of versions, and process ids. */
export function maskIds(line: string): string {
  return line.replace(/\b[0-9a-f]{12}\b/g, 'HASH').replace(/process \d+/, 'process N')
}
