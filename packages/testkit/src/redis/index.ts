/** Real Redis servers for tests. */
export { missingRedis, RedisServer } from './redis-server.ts'
export { type SentinelGroup, startSentinelGroup } from './sentinel-group.ts'
