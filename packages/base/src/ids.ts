/** A branded type, which the compiler distinguishes from other strings or numbers. */
export type Brand<T, Name extends string> = T & { readonly __brand?: Name }

/** Identifies one immutable service description. The format is `waiter-service-<name>-<hash>`. */
export type ServiceId = Brand<string, 'ServiceId'>
/** Identifies one run of an instance, and is never reused. The format is `<service-id>.<unique>`. */
export type InstanceId = Brand<string, 'InstanceId'>
/** Identifies one router process. A restarted router gets a new id. */
export type RouterId = Brand<string, 'RouterId'>
/** The leadership term, a safe integer that increases with every new leader. */
export type Term = Brand<number, 'Term'>
/** Milliseconds since the epoch, or a duration in milliseconds where the name says so. */
export type Millis = Brand<number, 'Millis'>
