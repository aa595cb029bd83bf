export const PLATFORM_KINDS = ['process', 'kubernetes', 'mesos', 'marathon'] as const
export type PlatformKind = (typeof PLATFORM_KINDS)[number]
