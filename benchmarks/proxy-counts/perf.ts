import { execFile, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { type Cost, HELPERS, KERNEL, type Place, placeNative, readCodeMap } from './places.ts'

export const INSTRUCTIONS = 'instructions:u'
export const SYSTEM_CALLS = 'raw_syscalls:sys_enter'
const SAMPLES_PER_SECOND = '2999'
const SCRIPT_BYTES_MAX = 512 * 2 ** 20

/** As root, perf mounts the kernel's tracing file system and leaves it there, so it gets mounts of its own. */
function perfCommand(args: readonly string[]): [string, string[]] {
  return process.getuid?.() === 0 ? ['unshare', ['--mount', 'perf', ...args]] : ['perf', [...args]]
}

/** Returns true if perf is installed and can count this event here. Virtual machines often lack hardware counters. */
export function canCount(event: string): boolean {
  const { status, stderr } = spawnSync(...perfCommand(['stat', '-x,', '-e', event, 'true']), { encoding: 'utf8' })
  return status === 0 && /^\d+,/m.test(stderr)
}

/** Counts events in all threads of a process while `work` runs. */
export async function countEvents(
  { directory, pid }: { readonly directory: string; readonly pid: number },
  events: readonly string[],
  work: () => Promise<unknown>,
): Promise<Map<string, number>> {
  const file = join(directory, 'perf.csv')
  if (events.length === 0) return await work().then(() => new Map())
  await runPerf(['stat', '-x,', '-o', file, '-e', events.join(), '-p', String(pid)], work)
  const rows = readFileSync(file, 'utf8').matchAll(/^(\d+),[^,]*,([^,]+)/gm)
  return new Map([...rows].map(([, count, event = '']) => [event, Number(count)]))
}

/** Samples the CPU clock of a process while `work` runs. Builtins and libc count for the function that calls them. */
export async function sampleCpu(
  { directory, pid }: { readonly directory: string; readonly pid: number },
  work: () => Promise<unknown>,
): Promise<Cost[]> {
  const file = join(directory, 'perf.data')
  const sampling = ['-e', 'cpu-clock', '-F', SAMPLES_PER_SECOND, '-g', '--no-buildid']
  await runPerf(['record', '-q', ...sampling, '-o', file, '-p', String(pid)], work)
  const { stdout } = await promisify(execFile)('perf', ['script', '-i', file, '-F', 'ip,sym,dso', '--no-inline'], {
    maxBuffer: SCRIPT_BYTES_MAX,
  })
  const placeCode = readCodeMap(directory, pid)
  const placeFrame = ([, address = '', symbol = '', object = '']: RegExpMatchArray): Place => {
    if (address.length === 16 && address.startsWith('ffff')) return { part: KERNEL, file: KERNEL, name: symbol }
    const isGenerated = /perf-\d+\.map|anon|unknown/.test(object)
    return (isGenerated ? placeCode(Number.parseInt(address, 16)) : undefined) ?? placeNative(symbol)
  }
  return stdout.split('\n\n').flatMap(sample => {
    const stack = [...sample.matchAll(/^\s*([0-9a-f]+) (.*) \((.*)\)$/gm)].map(placeFrame)
    const place = stack.find(({ part }) => part !== HELPERS) ?? stack[0]
    return place === undefined ? [] : [{ ...place, amount: 1 }]
  })
}

/** perf starts its command once it counts, and ends with it. So the command marks both ends of `work`. */
async function runPerf(args: readonly string[], work: () => Promise<unknown>): Promise<void> {
  const command = perfCommand([...args, '--', 'sh', '-c', 'echo; read line'])
  const perf = spawn(...command, { stdio: ['pipe', 'pipe', 'inherit'] })
  const ended = once(perf, 'close')
  perf.stdin.on('error', () => undefined)
  try {
    await Promise.race([once(perf.stdout, 'data'), ended])
    await work()
  } finally {
    perf.stdin.end('\n')
  }
  const [code] = await ended
  if (code !== 0) throw new Error(`perf ${args[0]} ended with ${code}`)
}
