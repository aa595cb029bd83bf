import { GIB, MIB } from './units.ts'

/** Formats a size for a message, such as `512 MiB` or `1.5 GiB`. */
export function formatBytes(bytes: number): string {
  const [unit, size] = bytes >= GIB ? ['GiB', GIB] : bytes >= MIB ? ['MiB', MIB] : ['KiB', 1024]
  return bytes < 1024 ? `${bytes} bytes` : `${Number((bytes / size).toFixed(1))} ${unit}`
}
