/** The store in Redis or Valkey. It has an entry point of its own, so that only its users load `ioredis`. */
export type { RedisAddress, RedisTarget } from './client-options.ts'
export { openRedisStore, type RedisStore, type RedisStoreOptions } from './redis-store.ts'
