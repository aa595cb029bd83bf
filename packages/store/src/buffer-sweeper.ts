const SWEEP_EVERY_BYTES = 2 * 2 ** 20

/**
 * Returns a function that counts the bytes of a long transfer, and collects the young generation as they pass. V8 would
 * let about 60 MiB of dead buffers pile up, and malloc would keep that memory. It needs `--expose-gc`, or does nothing.
 */
export function createBufferSweeper(
  collect: () => void = () => void globalThis.gc?.({ type: 'minor' }),
): (bytes: number) => void {
  let unswept = 0
  return bytes => {
    unswept += bytes
    if (unswept < SWEEP_EVERY_BYTES) return
    unswept = 0
    collect()
  }
}
