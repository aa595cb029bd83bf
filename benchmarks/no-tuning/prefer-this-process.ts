import { getPriority, setPriority } from 'node:os'

const GENERATOR_NICENESS = -10

/** Real clients do not wait for the server's CPU. Processes that are already running keep their niceness. */
export function preferThisProcess(): Disposable | undefined {
  const before = getPriority()
  try {
    setPriority(GENERATOR_NICENESS)
    return { [Symbol.dispose]: () => setPriority(before) }
  } catch {
    // This needs a privilege. Without it, the lag shows whether the generator kept up.
    return undefined
  }
}
