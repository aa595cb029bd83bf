/** Formats a count with its noun, as in `1 instance` or `2 instances`. */
export function countOf(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`
}
