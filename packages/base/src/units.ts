export const NS_PER_MS = 1_000_000
export const MS_PER_SECOND = 1_000
export const MINUTE_MS = 60_000
export const HOUR_MS = 3_600_000
export const DAY_MS = 86_400_000

// These sizes are in bytes.
export const KIB = 1_024
export const MIB = 1_048_576
export const GIB = 1_073_741_824
