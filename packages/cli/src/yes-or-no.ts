export function isYes(text: string | undefined): boolean {
  return /^(?:yes|true|y)$/i.test(text ?? '')
}

export function isNo(text: string | undefined): boolean {
  return /^(?:no|false|n)$/i.test(text ?? '')
}

/** Returns true if an environment variable's value means "enabled". */
export function isOn(value: string | undefined): boolean {
  return value === '1' || isYes(value)
}
